# SPDX-License-Identifier: Apache-2.0
firn_part(format
  SOURCES addition.cc keyspace_row.cc operand.cc range_fragments.cc range_history.cc range_layer.cc
    range_set.cc
  USES base)
if(FIRN_TESTS)
  firn_test(format_test SOURCES range_tombstone_test.cc LINKS firn_format CONCURRENT *)
endif()
