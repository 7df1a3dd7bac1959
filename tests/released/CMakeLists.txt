# SPDX-License-Identifier: Apache-2.0
# The command-line and package tests of earlier releases, from git's history, against this build.
get_property(rust_environment GLOBAL PROPERTY FIRN_RUST_ENVIRONMENT)

# firn_released_tests(RELEASE COMMIT LABEL [SUITE…]): the suites that every release has, and these.
# The slow tests of commands are always left to the soak.
function(firn_released_tests release commit usual_label)
  foreach(suite commands slow_commands archive_commands cluster_commands python node rust c ${ARGN})
    set(label ${usual_label})
    if(suite MATCHES _commands)
      set(label extended)
    endif()
    firn_python_test(released.${release}.${suite} ${label} SCRIPT run.py ${release} ${commit} ${suite}
      ENVIRONMENT ${rust_environment} FIRN_NODE_PACKAGE=${FIRN_NODE_PACKAGE}
        FIRN_WRITE_ARCHIVE=$<TARGET_FILE:write_archive> FIRN_HISTORY_CHECK=$<TARGET_FILE:history_check>)
    if(suite MATCHES "rust|scenarios")  # Cargo gives the programs of all releases one name.
      set_tests_properties(released.${release}.${suite} PROPERTIES RESOURCE_LOCK released_${suite})
    endif()
  endforeach()
endfunction()

# A release has most tests of the one before it, so the release check runs only the last one's.
firn_released_tests(0.3.0 a904aa1b extended)
firn_released_tests(0.4.0 54f98ebd extended)
firn_released_tests(0.5.0 33362273 processes node_cluster connection scenarios model)
firn_python_test(released.verdict quick PYTEST private_test.py run_test.py)
