# SPDX-License-Identifier: Apache-2.0
firn_part(archive
  SOURCES archive.cc archive_manifest.cc archive_setup.cc archive_source.cc archive_store.cc
    archive_tail.cc archived_engine.cc archived_file.cc archiver.cc base_uploader.cc chunk_cache.cc
    claim.cc cold_file.cc frames.cc garbage.cc history.cc local_record.cc log_backlog.cc log_piece.cc
    log_reader.cc log_uploader.cc read_ahead.cc replay.cc restore.cc restore_directory.cc
    tiered_files.cc verification.cc
  USES stores db version sstable wal format env base)
