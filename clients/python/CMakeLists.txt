# SPDX-License-Identifier: Apache-2.0
# The package consists of these sources, the extension, and the modules generated from proto/.
if(FIRN_TESTS)
  add_subdirectory(extension)
  firn_python_test(python_client quick PYTEST tests --ignore=tests/types_test.py
    --ignore=tests/remote_test.py --ignore=tests/change_stream_test.py --ignore-glob=tests/aio_*
    --ignore=tests/mirror_test.py --ignore=tests/mirror_scans_test.py
    ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
  set_tests_properties(python_client PROPERTIES COST 5)  # It takes longest.
  firn_python_test(python_client.types full PYTEST tests/types_test.py
    ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
  firn_python_test(python_client.remote processes PYTEST tests/remote_test.py
    ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
  firn_python_test(python_client.mirror processes PYTEST tests/mirror_test.py tests/mirror_scans_test.py
    ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
  firn_python_test(python_client.change_stream processes PYTEST tests/change_stream_test.py
    ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
  firn_python_test(python_client.aio processes PYTEST tests/aio_test.py tests/aio_remote_test.py
    tests/aio_process_test.py ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
endif()
