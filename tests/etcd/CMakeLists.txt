# SPDX-License-Identifier: Apache-2.0
# etcd's API as others see it: beside etcd itself, and with clients that others wrote. Each test is
# left out, with a reason, where its package is missing.
find_program(FIRN_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)

# firn_etcd_test(NAME LABEL TIMEOUT [ENVIRONMENT…]): the tests of NAME_test.py.
function(firn_etcd_test name label timeout)
  set(test etcd.${name})
  if(label STREQUAL soak)
    string(APPEND test .soak)
  endif()
  add_test(NAME ${test} COMMAND ${FIRN_PYTHON} -m pytest -q -rs -p no:cacheprovider
    -c ${CMAKE_CURRENT_SOURCE_DIR}/pytest.ini ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(${test} PROPERTIES LABELS ${label} TIMEOUT ${timeout}
    COST ${FIRN_COST_OF_LONG_TESTS}
    ENVIRONMENT "GRPC_ENABLE_FORK_SUPPORT=0;GRPC_POLL_STRATEGY=poll;PYTHONDONTWRITEBYTECODE=1;\
FIRN_PROGRAM=$<TARGET_FILE:firn_cli>;PYTHONPATH=${PROJECT_BINARY_DIR}/proto/python;${ARGN}")
endfunction()

firn_etcd_test(twin etcd 300)
firn_etcd_test(gateway etcd 300)
firn_etcd_test(snapshot etcd 300)
firn_etcd_test(settings etcd 300)
firn_etcd_test(endings etcd 300)
firn_etcd_test(guarantees etcd 300)
firn_etcd_test(suites soak 7200)
firn_etcd_test(users soak 7200 FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go)
firn_etcd_test(clients soak 1200)
firn_etcd_test(kubernetes soak 7200)
firn_etcd_test(patroni soak 7200)
firn_etcd_test(twin soak 7200 FIRN_TWIN_SEQUENCES=20000 FIRN_TWIN_SEED=100000)
