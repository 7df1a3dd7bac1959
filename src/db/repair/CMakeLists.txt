# SPDX-License-Identifier: Apache-2.0
# Finds damage, and builds a new database from what is readable.
firn_part(db_repair
  SOURCES blob_repair.cc known_tables.cc repair.cc scrubber.cc verify.cc
  USES compaction db_tree db_directory version sstable wal env format base)
