# SPDX-License-Identifier: Apache-2.0
# The Connection beneath a Database on a cluster.
firn_part(client_database
  SOURCES change_follower.cc cluster_connection.cc cluster_link.cc cluster_url.cc connector.cc
    data_calls.cc discovery.cc errors.cc leases.cc login.cc opening.cc operation.cc operation_queue.cc
    read_validation.cc requests.cc responses.cc shared_call.cc snapshot_read.cc
  USES client_http2 client_calls db env base)
target_include_directories(firn_client_database SYSTEM PRIVATE ${PROTOZERO_INCLUDE_DIR})
if(FIRN_TESTS AND FIRN_SERVER)  # tests/database/connection_test.py has those with real servers.
  firn_test(client_database_test
    SOURCES cluster_connection_test.cc cluster_url_test.cc discovery_test.cc
      messages_test.cc operation_queue_test.cc routing_test.cc
    LINKS firn_client_database firn_messages)
endif()
