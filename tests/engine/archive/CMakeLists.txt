# SPDX-License-Identifier: Apache-2.0
firn_test(archive_test SHARDS 2
  SOURCES bad_day_test.cc crash_test.cc fault_test.cc key_test.cc model_test.cc
  LINKS firn_archive firn_encryption firn_stores_testing
  EXTENDED ManySeeds/ArchiveModel.* ArchiveOnABadDay.ManySeeds*
  TIMED ArchiveOnABadDay.Soak)
firn_test(archive_writer_test
  SOURCES missing_manifests_test.cc outage_test.cc proof_test.cc restart_test.cc threads_test.cc
    writers_test.cc
  LINKS firn_archive firn_stores_testing
  CONCURRENT ArchiveOnThreads.*)
firn_test(archive_history_test
  SOURCES history_test.cc moment_test.cc reader_test.cc
  LINKS firn_archive firn_stores_testing)
firn_test(archive_cold_test
  SOURCES cold_test.cc place_test.cc
  LINKS firn_archive firn_stores_testing
  CONCURRENT TableCopiesOnThreads.*)
firn_test(archive_cost_test
  SOURCES commit_path_test.cc transfer_cost_test.cc
  LINKS firn_archive firn_stores_testing
  EXTENDED Large/TransferCost.* Large/SteadyTransferCost.* MonthlyRequests.*)
target_include_directories(archive_cost_test PRIVATE ${PROJECT_SOURCE_DIR}/bench)
