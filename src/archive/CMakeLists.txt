# SPDX-License-Identifier: Apache-2.0
firn_part(archive
  SOURCES archive.cc archived_engine.cc
  USES archive_writer archive_restore archive_cold archive_identity archive_format archive_setup
    stores db version env base)
