# SPDX-License-Identifier: Apache-2.0
firn_part(compaction
  SOURCES accounting.cc backlog.cc blob_accounts.cc blob_codecs.cc blob_collector.cc blob_rewrite.cc
    catch_up.cc cold_timing.cc compaction_pacer.cc compactor.cc held_outputs.cc
    history_accountant.cc history_sample.cc job.cc job_phrases.cc job_steps.cc layout_policy.cc
    manual_compaction.cc merge_helper.cc phrase_chooser.cc
    phrase_probe.cc picker.cc plan.cc plan_checks.cc plan_fitter.cc plan_runner.cc run_scan.cc
    salvage.cc salvager.cc scheduling.cc separated_values.cc sequence_sharing.cc settling.cc
    slice_merge.cc slices.cc stack_picker.cc value_sampler.cc version_order.cc work_budget.cc
    write_controller.cc write_rate.cc
  USES db_read db_tree version sstable memtable env format base)
if(FIRN_TESTS)
  firn_test_sources(db_test
    endless_load_test.cc job_test.cc picker_test.cc plan_checks_test.cc plan_fitter_test.cc
    plan_test.cc scheduling_test.cc sequence_sharing_test.cc version_filter_test.cc
    write_controller_test.cc)
endif()
