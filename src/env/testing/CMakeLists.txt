# SPDX-License-Identifier: Apache-2.0
# Simulated files and threads. Production code must not link them.
firn_part(env_testing
  SOURCES faulty_file_system.cc memory_file_system.cc simulated_disk.cc simulated_page_cache.cc
    stepped_scheduler.cc
  USES env base)
