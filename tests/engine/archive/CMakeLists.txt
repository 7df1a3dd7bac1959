# SPDX-License-Identifier: Apache-2.0
firn_test(archive_test SHARDS 2
  SOURCES cold_test.cc crash_test.cc history_test.cc model_test.cc outage_test.cc reader_test.cc
    threads_test.cc writers_test.cc
  LINKS firn_archive firn_stores_testing
  CONCURRENT ArchiveOnThreads.*
  EXTENDED ManySeeds/ArchiveModel.*)
