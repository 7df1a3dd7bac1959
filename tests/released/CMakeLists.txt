# SPDX-License-Identifier: Apache-2.0
# The command-line and package tests of earlier releases, from git's history, against this build.
get_property(rust_environment GLOBAL PROPERTY FIRN_RUST_ENVIRONMENT)

function(firn_released_tests release commit)
  foreach(suite commands slow_commands archive_commands cluster_commands python node rust c)
    set(label processes)
    if(suite MATCHES _commands)
      set(label extended)
    endif()
    firn_python_test(released.${release}.${suite} ${label} SCRIPT run.py ${release} ${commit} ${suite}
      ENVIRONMENT ${rust_environment} FIRN_NODE_PACKAGE=${FIRN_NODE_PACKAGE}
        FIRN_WRITE_ARCHIVE=$<TARGET_FILE:write_archive> FIRN_HISTORY_CHECK=$<TARGET_FILE:history_check>)
  endforeach()
  # Cargo gives the test programs of all releases one name.
  set_tests_properties(released.${release}.rust PROPERTIES RESOURCE_LOCK released_rust)
endfunction()

firn_released_tests(0.3.0 a904aa1b)
firn_released_tests(0.4.0 54f98ebd)
firn_python_test(released.verdict quick PYTEST run_test.py)
