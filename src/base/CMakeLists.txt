# SPDX-License-Identifier: Apache-2.0
firn_part(base
  SOURCES counters.cc epoch.cc fork.cc hash.cc page.cc random.cc result.cc
  LINKS PkgConfig::xxhash Threads::Threads)
if(FIRN_TESTS)
  firn_test(base_test SOURCES base_test.cc striped_counter_test.cc LINKS firn_base CONCURRENT *)
endif()
