# SPDX-License-Identifier: Apache-2.0
firn_python_test(serializability.checker go PYTEST checker_test.py)
firn_python_test(serializability.simulation go PYTEST simulation_test.py
  ENVIRONMENT SIMULATION_TEST=$<TARGET_FILE:simulation_test>)
