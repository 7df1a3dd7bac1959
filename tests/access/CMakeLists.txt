# SPDX-License-Identifier: Apache-2.0
# Access control tests: authorization, file modes, passwords, logs, limits and joining.
add_executable(access_rules_json access_rules_json.cc)
target_link_libraries(access_rules_json PRIVATE firn_build_flags firn_services)

function(firn_access_tests label)
  foreach(name IN LISTS ARGN)
    firn_python_test(access.${name} ${label} PYTEST ${name}_test.py ENVIRONMENT
      FIRN_ACCESS_RULES=$<TARGET_FILE:access_rules_json> FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go)
  endforeach()
endfunction()

firn_access_tests(quick matrix session)
firn_access_tests(extended member door secret manual token)
firn_access_tests(outside variant)
