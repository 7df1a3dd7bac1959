# SPDX-License-Identifier: Apache-2.0
# Everything that reads an archive's history: restores, listings, verification and readers.
firn_part(archive_restore
  SOURCES archive_source.cc archive_tail.cc chain_search.cc history.cc history_end.cc log_reader.cc
    expiry_race.cc plan_newest.cc plan_sequence.cc plan_time.cc
    missing_manifests.cc replay.cc restore.cc restore_directory.cc restore_plan.cc
    restore_planner.cc run_chain.cc verification.cc
  USES archive_cold archive_format archive_setup stores db version sstable wal format env base)
