# SPDX-License-Identifier: Apache-2.0
# Runs the manual's commands as written, and checks the generated reference.
firn_python_test(manual.reference quick PYTEST reference_test.py)
firn_python_test(manual.readme quick PYTEST readme_test.py ENVIRONMENT ${FIRN_CONSUMER_ENVIRONMENT})
firn_python_test(manual.options quick PYTEST options_test.py)
firn_python_test(manual.results quick PYTEST results_test.py)
firn_python_test(manual.load quick PYTEST load_test.py)
firn_python_test(manual.archive extended PYTEST archive_test.py)
firn_python_test(manual.keys extended PYTEST keys_test.py)
firn_python_test(manual.node extended PYTEST node_test.py)
firn_python_test(manual.usage extended PYTEST usage_test.py)
firn_python_test(manual.library extended PYTEST library_test.py -k "not from_source and not nodejs"
  ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
firn_python_test(manual.library_from_source outside PYTEST library_test.py -k from_source)
firn_python_test(manual.examples outside PYTEST examples_test.py
  ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
firn_python_test(manual.deploy outside PYTEST deploy_test.py
  ENVIRONMENT FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go)
firn_python_test(manual.ops outside PYTEST ops_test.py
  ENVIRONMENT FIRN_RELEASES=${PROJECT_BINARY_DIR}/releases)
set_tests_properties(manual.ops PROPERTIES DEPENDS cluster.upgrade)  # That builds the releases.
if(FIRN_NODE)
  firn_python_test(manual.nodejs slow PYTEST library_test.py -k nodejs_programs ENVIRONMENT
    FIRN_NODE_PACKAGE=${PROJECT_SOURCE_DIR}/clients/node FIRN_PRELOAD=${FIRN_SANITIZER_RUNTIME})
endif()
