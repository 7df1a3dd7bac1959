# SPDX-License-Identifier: Apache-2.0
firn_test(archive_test SHARDS 2
  SOURCES crash_test.cc model_test.cc
  LINKS firn_archive firn_stores_testing
  EXTENDED ManySeeds/ArchiveModel.*)
firn_test(archive_writer_test
  SOURCES outage_test.cc threads_test.cc writers_test.cc
  LINKS firn_archive firn_stores_testing
  CONCURRENT ArchiveOnThreads.*)
firn_test(archive_history_test
  SOURCES history_test.cc reader_test.cc
  LINKS firn_archive firn_stores_testing)
firn_test(archive_cold_test
  SOURCES cold_test.cc
  LINKS firn_archive firn_stores_testing)
