# SPDX-License-Identifier: Apache-2.0
# Keeps the archive of an open database current. Start reading at archiver.h.
firn_part(archive_writer
  SOURCES
    archive_proof.cc
    archiver.cc
    base_lane.cc
    base_planner.cc
    base_schedule.cc
    base_uploader.cc
    claim.cc
    duty_failures.cc
    garbage.cc
    handover.cc
    life_cycle.cc
    loans.cc
    log_backlog.cc
    log_uploader.cc
    open_and_close.cc
    piece_content.cc
    proof_ledger.cc
    read_back.cc
    retention_clock.cc
    saved_pieces.cc
    seal_plan.cc
    shortfall.cc
    standing.cc
    standing_facts.cc
    survey.cc
    upload_mark.cc
    writer_state.cc
  USES archive_restore archive_cold archive_identity archive_format archive_setup stores db version
    sstable wal format env base)
if(FIRN_TESTS)
  firn_test(archive_writer_test SOURCES verdict_test.cc LINKS firn_archive_writer)
endif()
