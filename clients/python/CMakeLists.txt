# SPDX-License-Identifier: Apache-2.0
# The package consists of these sources, the extension, and the modules generated from proto/.
if(FIRN_TESTS)
  add_subdirectory(extension)
  firn_python_test(python_client quick PYTEST tests ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
endif()
