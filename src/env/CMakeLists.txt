# SPDX-License-Identifier: Apache-2.0
firn_part(env
  SOURCES alarm.cc cgroup.cc descriptor_table.cc directory_watch.cc file_calls.cc file_system.cc
    one_shot_event.cc parallel.cc posix_creation.cc posix_descriptor.cc posix_direct_file.cc
    posix_file_system.cc posix_log_file.cc posix_readable_file.cc socket_set.cc thread_calls.cc
    thread_group.cc thread_scheduler.cc two_slot_file.cc url.cc usable_cpus.cc
    volatile_file_system.cc
  USES base
  LINKS Threads::Threads)
target_compile_definitions(firn_env PRIVATE $<$<BOOL:${FIRN_PORTABLE}>:FIRN_PORTABLE>)
if(FIRN_TESTS OR FIRN_FUZZ)
  add_subdirectory(testing)
endif()
if(FIRN_TESTS)
  firn_test(env_test
    SOURCES alarm_task_test.cc cgroup_test.cc memory_file_system_test.cc owned_lane_test.cc
      parallel_test.cc posix_file_system_test.cc prewrite_policy_test.cc repeating_task_test.cc
      log_buffer_test.cc scheduler_test.cc usable_cpus_test.cc
    LINKS firn_env
    CONCURRENT *
    EXTENDED PreparedLog.* *CannotBeMapped* *Descriptor*)
  if(NOT FIRN_SANITIZE)  # The tests override functions of libc.
    firn_test(offer_cpu_test SOURCES offer_cpu_test.cc LINKS firn_env)
    firn_test(posix_log_hole_test SOURCES posix_log_hole_test.cc LINKS firn_env)
    firn_test(posix_log_sync_test SOURCES posix_log_sync_test.cc LINKS firn_env)
  endif()
endif()
