# SPDX-License-Identifier: Apache-2.0
# Access control tests: authorization, file modes, passwords, logs, limits and joining.
add_executable(access_rules_json access_rules_json.cc)
target_link_libraries(access_rules_json PRIVATE firn_build_flags firn_firn_api firn_etcd_api)
firn_cold_code(access_rules_json)

set(ACCESS_ENVIRONMENT
  FIRN_ACCESS_RULES=$<TARGET_FILE:access_rules_json> FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go)
function(firn_access_tests label)
  foreach(name IN LISTS ARGN)
    firn_python_test(access.${name} ${label} PYTEST ${name}_test.py
      ENVIRONMENT ${ACCESS_ENVIRONMENT})
  endforeach()
endfunction()

firn_access_tests(quick session limit page escape)
firn_access_tests(full matrix damage)
firn_access_tests(slow descriptor)
firn_access_tests(processes grant manual start stranger)
firn_access_tests(extended member anonymous secret token stall)
firn_access_tests(outside variant)
firn_python_test(access.stream quick PYTEST stream_test.py -k "not cluster"
  ENVIRONMENT ${ACCESS_ENVIRONMENT})
firn_python_test(access.stream.cluster slow PYTEST stream_test.py -k cluster
  ENVIRONMENT ${ACCESS_ENVIRONMENT})
firn_python_test(access.limit.capped extended PYTEST limit_test.py
  ENVIRONMENT ${ACCESS_ENVIRONMENT} FIRN_LIMITS=default FIRN_MEMORY_CAP=1)
firn_python_test(access.descriptor.shortage extended PYTEST descriptor_test.py -k shortage
  ENVIRONMENT ${ACCESS_ENVIRONMENT} FIRN_EXHAUST_DESCRIPTORS=1)
