# SPDX-License-Identifier: Apache-2.0
firn_part(wal
  SOURCES log.cc log_format.cc log_replay.cc log_salvage.cc log_tail.cc operations.cc
    segment_pool.cc segment_reader.cc wal_file_name.cc write_batch.cc
  USES format env base)
if(FIRN_TESTS)
  firn_test(wal_test SHARDS 2
    SOURCES large_record_test.cc log_crash_test.cc log_format_test.cc log_replay_test.cc
      log_salvage_test.cc log_test.cc operations_test.cc segment_pool_test.cc
    LINKS firn_wal
    SLOW ThreeSegments.*AtAnyByte*
    CONCURRENT */LargeRecords.* */LogWays.* */PosixLogWays.* Damage.* LogSync.* PreparedSegments.*
      RaftEntries.* Salvage.* SalvageAfterARecovery.* WalFileName.*)
endif()
