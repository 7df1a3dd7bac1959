# SPDX-License-Identifier: Apache-2.0
# Tests packaging/release without a network or a compiler. A sanitizer has nothing to add.
if(FIRN_OPTIMIZE_BY_PART)
  firn_python_test(release.scripts full PYTEST describe_test.py inputs_test.py plan_test.py stale_test.py
    ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/packaging/release:${FIRN_PYTHON_PATH})
endif()
