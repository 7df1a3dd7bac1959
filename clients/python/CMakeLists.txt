# SPDX-License-Identifier: Apache-2.0
# The package is the sources here, the extension, and the modules that proto/ generates.
if(FIRN_TESTS)
  add_subdirectory(extension)
  firn_python_test(python_client quick PYTEST tests ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
endif()
