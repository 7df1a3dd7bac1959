# SPDX-License-Identifier: Apache-2.0
firn_part(ranges SOURCES range_history.cc range_layer.cc range_set.cc USES base)
if(FIRN_TESTS)
  firn_test(ranges_test SOURCES ranges_test.cc LINKS firn_ranges CONCURRENT *)
endif()
