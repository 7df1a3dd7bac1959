# SPDX-License-Identifier: Apache-2.0
# Runs the manual's commands as written, and checks the generated reference.
firn_python_test(manual.reference quick PYTEST reference_test.py)
firn_python_test(manual.install_page quick PYTEST install_page_test.py)
firn_python_test(manual.readme quick PYTEST readme_test.py -k "not on_a_cluster"
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(manual.readme.cluster processes PYTEST readme_test.py -k on_a_cluster
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(manual.site outside PYTEST site_test.py)  # The lane lint also builds the site.
firn_python_test(manual.tutorial processes PYTEST tutorial_test.py)
firn_python_test(manual.options quick PYTEST options_test.py)
firn_python_test(manual.load quick PYTEST load_test.py)
firn_python_test(manual.dump quick PYTEST dump_test.py)
firn_python_test(manual.archive processes PYTEST archive_test.py)
firn_python_test(manual.keys processes PYTEST keys_test.py)
firn_python_test(manual.node processes PYTEST node_test.py)
firn_python_test(manual.space_and_load processes PYTEST space_and_load_test.py)
firn_python_test(manual.data processes PYTEST data_test.py)
firn_python_test(manual.python processes PYTEST python_test.py)
firn_python_test(manual.library processes PYTEST library_test.py
  ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
firn_python_test(manual.archive.embedded processes PYTEST embedded_archive_test.py
  ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
firn_python_test(manual.go processes PYTEST go_test.py)
firn_python_test(manual.stubs outside PYTEST stubs_test.py
  ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
firn_python_test(manual.java outside PYTEST java_test.py
  ENVIRONMENT PYTHONPATH=${FIRN_PYTHON_PATH}:${PROJECT_SOURCE_DIR}/tests/scenarios)
set_tests_properties(manual.stubs manual.java PROPERTIES RESOURCE_LOCK maven)  # They fill one repository.
firn_python_test(manual.deploy processes PYTEST deploy_test.py)
firn_python_test(manual.ops processes PYTEST ops_test.py -k "not test_rollback")
firn_python_test(manual.ops.rollback outside PYTEST ops_test.py -k test_rollback
  ENVIRONMENT FIRN_RELEASES=${PROJECT_BINARY_DIR}/releases)
set_tests_properties(manual.ops.rollback PROPERTIES DEPENDS cluster.upgrade)  # That builds the release.
if(FIRN_NODE)
  firn_python_test(manual.nodejs slow PYTEST nodejs_test.py ENVIRONMENT
    FIRN_NODE_PACKAGE=${FIRN_NODE_PACKAGE} FIRN_PRELOAD=${FIRN_SANITIZER_RUNTIME})
endif()
