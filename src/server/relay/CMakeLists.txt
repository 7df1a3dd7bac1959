# SPDX-License-Identifier: Apache-2.0
# The protocol that passes a call to another member. The simulation runs it too.
firn_part(relay
  SOURCES relay_caller.cc relay_message.cc relay_owner.cc relay_transfer.cc
  USES replica_types limits base)
if(FIRN_TESTS)
  firn_test_sources(server_test relay_test.cc)
endif()
