# SPDX-License-Identifier: Apache-2.0
# The recipes of docs/data/recipes.md. Go's own tests are beside its recipes.
set(examples PYTHONPATH=${FIRN_PYTHON_PATH}:${PROJECT_SOURCE_DIR}/examples/python)
firn_python_test(recipes.python processes PYTEST python_test.py
  ENVIRONMENT ${examples}:${PROJECT_SOURCE_DIR}/tests/manual)
firn_python_test(recipes.mixed processes PYTEST mixed_test.py ENVIRONMENT ${examples})
