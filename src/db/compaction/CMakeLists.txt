# SPDX-License-Identifier: Apache-2.0
firn_part(compaction
  SOURCES accounting.cc backlog.cc blob_rewrite.cc damage.cc held_outputs.cc history_sample.cc
    job.cc levels.cc merge_helper.cc picker.cc plan.cc plan_checks.cc plan_fitter.cc run_scan.cc
    salvage.cc separated_values.cc slice_merge.cc slices.cc version_order.cc write_controller.cc
  USES version sstable format env base)
if(FIRN_TESTS)
  firn_test(compaction_test
    SOURCES endless_load_test.cc job_test.cc picker_test.cc plan_checks_test.cc plan_fitter_test.cc
      version_filter_test.cc write_controller_test.cc
    LINKS firn_compaction
    SLOW EndlessLoad.*)
endif()
