# SPDX-License-Identifier: Apache-2.0
# Black-box tests of the etcd API: comparisons with etcd, and third-party clients. A test is
# skipped, with a reason, if its package is missing.
function(firn_etcd_tests label)
  foreach(name IN LISTS ARGN)
    firn_python_test(etcd.${name} ${label} PYTEST ${name}_test.py
      ENVIRONMENT FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go)
  endforeach()
endfunction()

firn_etcd_tests(quick api twin gateway guarantees flags monitoring addresses limits negotiation)
firn_etcd_tests(processes takeover)
firn_etcd_tests(slow endings)
firn_etcd_tests(extended members disk_space snapshot settings alerts runbooks interrupted
  discovery distributions stuck_disk)
firn_etcd_tests(outside release kubeadm suites clients kubernetes patroni patroni_failover proxies
  kubernetes_pages kubernetes_storage)
set_tests_properties(etcd.release PROPERTIES RUN_SERIAL ON)  # Some of its tests assert latencies.
# Its bounds hold while reclaiming gets CPU time (docs/etcd/operate.md).
set_tests_properties(etcd.disk_space PROPERTIES RUN_SERIAL ON)
firn_python_test(etcd.takeover.release outside PYTEST takeover_test.py recovery_pages_test.py
  ENVIRONMENT FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go FIRN_ETCD=release)
firn_etcd_tests(processes parity certificate_rules certificate_use reached_limits)
firn_python_test(etcd.parity.release outside PYTEST parity_test.py
  ENVIRONMENT FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go FIRN_ETCD=release FIRN_PARITY_SCALE=3)
firn_python_test(etcd.twin.long outside PYTEST twin_test.py
  ENVIRONMENT FIRN_TWIN_SEQUENCES=20000 FIRN_TWIN_SEED=100000)
