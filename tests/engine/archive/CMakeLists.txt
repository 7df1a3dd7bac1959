# SPDX-License-Identifier: Apache-2.0
firn_test(archive_test SHARDS 2
  SOURCES bad_day_test.cc crash_test.cc deployment_test.cc fault_test.cc key_test.cc ledger_test.cc
    model_test.cc
  LINKS firn_archive firn_encryption firn_stores_testing
  SAMPLED */ArchiveFault.* */ArchivePowerLoss.*
  EXTENDED ManySeeds/ArchiveModel.* ArchiveOnABadDay.ManySeeds* MonthlyJobRequests.*
    ArchiveDeployments.ManySeeds*
  TIMED ArchiveOnABadDay.Soak ArchiveDeployments.Soak)
# These need no OpenSSL, which some platforms' builds lack.
firn_test(plain_archive_test
  SOURCES backlog_read_test.cc expiry_test.cc
    cold_test.cc commit_path_test.cc history_test.cc missing_manifests_test.cc moment_test.cc
    outage_test.cc place_test.cc proof_test.cc reader_test.cc restart_test.cc threads_test.cc
    sleep_test.cc long_history_test.cc transfer_cost_test.cc writers_test.cc
    handover_test.cc identity_test.cc local_limit_test.cc cold_level0_test.cc script_test.cc
    cold_scan_test.cc hot_set_test.cc limited_load_test.cc limited_copy_test.cc
  LINKS firn_archive firn_stores_testing
  CONCURRENT ArchiveOnThreads.* TableCopiesOnThreads.*
  EXTENDED Large/TransferCost.* Large/SteadyTransferCost.* MonthlyRequests.* Large/LocalLimit.*
    Large/ColdScan.* Large/HotSet.* Large/NoHotSet.* Large/LoadSize.*)
target_include_directories(plain_archive_test PRIVATE ${PROJECT_SOURCE_DIR}/bench)
