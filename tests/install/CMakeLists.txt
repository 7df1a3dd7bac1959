# SPDX-License-Identifier: Apache-2.0
# firn_install_test(NAME LABEL ARGUMENT…): a test that builds Firn anew, with the objects of the other
# such tests. install.cmake compiles the engine for all, so the others wait for it.
function(firn_install_test name label)
  set(launcher ${PROJECT_SOURCE_DIR}/cmake/share_objects.sh)
  firn_python_test(install.${name} ${label} ${ARGN} ENVIRONMENT CXX=g++
    CMAKE_CXX_COMPILER_LAUNCHER=${launcher} CMAKE_CXX_LINKER_LAUNCHER=${launcher}
    FIRN_SHARED_OBJECTS=${CMAKE_CURRENT_BINARY_DIR}/shared)
  if(NOT name STREQUAL cmake)
    set_tests_properties(install.${name} PROPERTIES DEPENDS install.cmake)
  endif()
endfunction()

# The ways that the manual names.
foreach(way cmake fetch_content pip npm)
  firn_install_test(${way} install PYTEST ../manual/from_source_test.py -k test_${way})
endforeach()
firn_install_test(python_git packages PYTEST python_package_test.py -k from_git)
firn_install_test(cargo install PYTEST rust_crate_test.py)
firn_install_test(debian systems PYTEST bare_debian_test.py)
set_tests_properties(install.debian PROPERTIES COST 3)
firn_python_test(install.parent_flags packages PYTEST parent_flags_test.py)

firn_install_test(library_only packages PYTEST library_only_test.py)
firn_install_test(fetching packages PYTEST fetching_test.py)
firn_install_test(python_sdist packages PYTEST python_package_test.py -k "not from_git")
firn_install_test(node packages PYTEST node_package_test.py)
firn_install_test(readme packages PYTEST ../manual/from_source_test.py -k test_readme)
firn_install_test(node_file packages PYTEST ../manual/from_source_test.py -k test_a_package_file)
firn_install_test(rust_client packages PYTEST rust_client_test.py)

firn_install_test(newcomer systems PYTEST newcomer_test.py)
firn_python_test(install.debian_13 systems PYTEST debian_13_test.py)
# Without a service manager, containers share a control group, which each removes at its end.
set_tests_properties(install.debian install.newcomer install.debian_13 PROPERTIES RESOURCE_LOCK nspawn)
firn_python_test(install.current_libraries systems PYTEST current_libraries_test.py)

# These install this build.
firn_python_test(install.consumers extended
  PYTEST install_test.py ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
if(FIRN_SERVER)
  firn_python_test(install.client processes
    PYTEST client_test.py ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
  firn_python_test(install.packages full
    PYTEST packages_test.py ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
endif()
