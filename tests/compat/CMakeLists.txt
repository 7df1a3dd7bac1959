# SPDX-License-Identifier: Apache-2.0
# What earlier releases stored, and the examples of the last release's manual.
firn_test(stored_test SOURCES open_options_test.cc stored_test.cc LINKS firn_archive)
target_include_directories(stored_test PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_compile_definitions(stored_test PRIVATE FIRN_CMAKE="${CMAKE_COMMAND}")
add_executable(write_sample EXCLUDE_FROM_ALL write_sample.cc)
target_include_directories(write_sample PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(write_sample PRIVATE firn_build_flags firn_archive)
firn_python_test(compat.c_api quick PYTEST c_api_test.py releases_test.py)
firn_python_test(compat.abi full PYTEST abi_test.py ENVIRONMENT ${FIRN_CONSUMER_ENVIRONMENT})

if(FIRN_SERVER)
  firn_python_test(compat.backup quick PYTEST backup_test.py)
  firn_python_test(compat.encryption quick PYTEST encryption_test.py)
  firn_python_test(compat.server quick PYTEST server_test.py)
  firn_python_test(compat.server_archive quick PYTEST server_archive_test.py server_rewind_test.py)
  firn_python_test(compat.cluster processes PYTEST cluster_test.py)

  # firn_released_manual(NAME LABEL FOLDER PYTEST_ARGUMENT…): tests of the release that follow its pages.
  function(firn_released_manual name label)
    firn_python_test(compat.manual.${name} ${label} SCRIPT released_manual.py ${ARGN}
      ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR} FIRN_NODE_PACKAGE=${FIRN_NODE_PACKAGE})
  endfunction()
  # The cases that are left out compare a page with the source, or install Firn.
  firn_released_manual(commands processes tests/manual readme_test.py tutorial_test.py keys_test.py
    load_test.py dump_test.py node_test.py space_and_load_test.py archive_test.py -k "not table_of_errors")
  firn_released_manual(programs processes tests/manual data_test.py python_test.py library_test.py
    embedded_archive_test.py)
  firn_released_manual(security processes tests/access manual_test.py --noconftest)
  firn_released_manual(protocol processes tests/database manual_test.py)
  firn_released_manual(go extended tests/manual go_test.py -k "page_runs or from_a_clone")
  firn_released_manual(server extended tests/manual deploy_test.py ops_test.py -k "not test_rollback")
  firn_released_manual(recipes extended tests/recipes python_test.py
    ENVIRONMENT PYTHONPATH=${FIRN_PYTHON_PATH}:${PROJECT_SOURCE_DIR}/examples/python:${PROJECT_SOURCE_DIR}/tests/manual)
  set(go_folder FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go)
  firn_released_manual(etcd outside tests/etcd recovery_pages_test.py kubernetes_pages_test.py
    ENVIRONMENT ${go_folder} FIRN_ETCD=release)
  # From here on, the cases that are left out are slow, and follow no further section of a page.
  firn_released_manual(kubernetes outside tests/kubernetes install_test.py recovery_test.py
    -k "not (members_are_spread or second_cluster)" ENVIRONMENT ${go_folder})
  firn_released_manual(java outside tests/manual stubs_test.py java_test.py -k "not it_outlasts"
    ENVIRONMENT PYTHONPATH=${FIRN_PYTHON_PATH}:${PROJECT_SOURCE_DIR}/tests/scenarios)
  set_tests_properties(compat.manual.java PROPERTIES RESOURCE_LOCK maven)
  if(FIRN_NODE)
    firn_released_manual(nodejs processes tests/manual nodejs_test.py)
  endif()
endif()
