# SPDX-License-Identifier: Apache-2.0
# run.py builds this program in a copy of the tree that has the planted defects.
add_executable(run_seeds EXCLUDE_FROM_ALL run_seeds.cc)
target_link_libraries(run_seeds
  PRIVATE firn_build_flags firn_random_cluster firn_simulation)
firn_python_test(defects.apply quick PYTEST defects_test.py)
