# SPDX-License-Identifier: Apache-2.0
# One long run of three real nodes under load and faults, and tests of its checks.
firn_python_test(endurance.checks quick
  PYTEST clients_test.py linearizability_test.py resources_test.py serializability_test.py)
firn_python_test(endurance.run endurance PYTEST endurance_test.py -s --tb=short)
