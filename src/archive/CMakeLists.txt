# SPDX-License-Identifier: Apache-2.0
firn_part(archive
  SOURCES archive.cc archive_manifest.cc archive_setup.cc archive_source.cc archive_store.cc
    archive_tail.cc archived_engine.cc archived_file.cc archiver.cc base_planner.cc base_uploader.cc chunk_cache.cc
    claim.cc cold_file.cc frames.cc garbage.cc history.cc local_record.cc log_backlog.cc log_piece.cc
    log_reader.cc log_uploader.cc piece_content.cc read_ahead.cc replay.cc restore.cc restore_directory.cc
    history_end.cc log_search.cc restore_plan.cc restore_planner.cc rewind.cc run_chain.cc
    archived_tables.cc object_file.cc placed_table.cc table_object.cc verification.cc
    archive_proof.cc duty_failures.cc missing_manifests.cc saved_pieces.cc shortfall.cc survey.cc
  USES stores db version sstable wal format env base)
