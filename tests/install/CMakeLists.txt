# SPDX-License-Identifier: Apache-2.0
# Installation tests. The empty PYTHONPATH keeps the source tree out of their environments.
function(firn_install_test name label)
  firn_python_test(install.${name} ${label} SCRIPT ${ARGN} ENVIRONMENT PYTHONPATH=)
endfunction()

firn_install_test(consumers extended install_test.py ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
# Each of these compiles the library once more.
firn_install_test(library_only outside library_only_test.py ${PROJECT_SOURCE_DIR}
  -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE}
  "-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=${CMAKE_CXX_FLAGS_RELWITHDEBINFO}")
firn_install_test(fetching outside fetching_test.py ${PROJECT_SOURCE_DIR}
  -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_UNITY_BUILD=ON)
foreach(way git sdist)
  firn_install_test(python_${way} outside python_package_test.py ${PROJECT_SOURCE_DIR} ${way})
endforeach()
firn_install_test(node outside node_package_test.py ${PROJECT_SOURCE_DIR})
firn_python_test(install.rust outside SCRIPT rust_crate_test.py ${PROJECT_SOURCE_DIR})
if(FIRN_SERVER)
  firn_install_test(packages quick packages_test.py ${PROJECT_BINARY_DIR})
  # Installs the packages built by `./dev package`.
  firn_install_test(bare_debian outside bare_debian_test.py
    ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/build/package/debian)
endif()
