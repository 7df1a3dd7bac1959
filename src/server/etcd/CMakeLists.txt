# SPDX-License-Identifier: Apache-2.0
# etcd's API, version 3: proto/etcd over src/etcd.
find_package(nlohmann_json REQUIRED)
firn_part(etcd_api
  SOURCES auth_methods.cc auto_compaction.cc cluster_methods.cc etcd_api.cc etcd_error.cc
    etcd_node.cc json_gateway.cc kv_methods.cc lease_methods.cc lock_methods.cc
    maintenance_methods.cc method_table.cc monitoring.cc passwords.cc watch_stream.cc
  USES services status http rpc etcd replica db env base
  LINKS firn_etcd_messages crypt nlohmann_json::nlohmann_json)
if(FIRN_TESTS)
  firn_test(etcd_api_test
    SOURCES auto_compaction_test.cc catch_up_gate_test.cc login_throttle_test.cc password_test.cc
    LINKS firn_etcd_api
    CONCURRENT *)
endif()
