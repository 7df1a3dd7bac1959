# SPDX-License-Identifier: Apache-2.0
firn_part(stores SOURCES directory_store.cc mount_mark.cc USES env base)
if(FIRN_TESTS OR FIRN_FUZZ)
  add_subdirectory(testing)
endif()
if(FIRN_TESTS)
  firn_test(stores_test
    SOURCES conformance_test.cc directory_store_test.cc faulty_object_store_test.cc
    LINKS firn_stores firn_stores_testing
    CONCURRENT *Concurrent*)
endif()
