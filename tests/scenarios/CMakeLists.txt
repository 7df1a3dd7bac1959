# SPDX-License-Identifier: Apache-2.0
# One suite for all languages, on a directory and on a cluster. Cargo builds Rust's agent.
enable_language(C)
add_executable(c_agent agents/c_agent.c)
target_compile_options(c_agent PRIVATE -std=gnu99 -Wall -Wextra -Wpedantic -Werror)
target_link_options(c_agent PRIVATE $<TARGET_PROPERTY:firn_build_flags,INTERFACE_LINK_OPTIONS>)
set_target_properties(c_agent PROPERTIES LINKER_LANGUAGE CXX)
add_executable(cpp_agent agents/cpp_agent.cc)
target_link_libraries(cpp_agent PRIVATE firn_build_flags)
foreach(agent c_agent cpp_agent)
  target_link_libraries(${agent} PRIVATE firn::client_shared firn_s3_shared Threads::Threads)
  firn_cold_code(${agent})
endforeach()

get_property(rust_environment GLOBAL PROPERTY FIRN_RUST_ENVIRONMENT)
set(agents ${rust_environment} FIRN_NODE_PACKAGE=$<$<BOOL:${FIRN_NODE}>:${FIRN_NODE_PACKAGE}>
  FIRN_C_AGENT=$<TARGET_FILE:c_agent> FIRN_CPP_AGENT=$<TARGET_FILE:cpp_agent>)
firn_python_test(scenarios processes PYTEST . --ignore=lasting_test.py ENVIRONMENT ${agents})
firn_python_test(scenarios.lasting processes PYTEST lasting_test.py ENVIRONMENT ${agents})
