# SPDX-License-Identifier: Apache-2.0
# The checks of ./dev itself, which a sanitizer has nothing to add to.
if(FIRN_OPTIMIZE_BY_PART)
  firn_python_test(lanes.dev full PYTEST dev_test.py)
  firn_python_test(lanes.commit full PYTEST commit_test.py)
  firn_python_test(lanes.build full PYTEST build_test.py ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
endif()
