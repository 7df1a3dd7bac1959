# SPDX-License-Identifier: Apache-2.0
# A database on a cluster: all that needs no network.
firn_part(db_remote
  SOURCES connector.cc hold.cc kept_rows.cc mirror.cc mirror_copy.cc mirror_keeper.cc
    mirror_reads.cc mirror_view.cc mutations.cc own_writes.cc page.cc page_window.cc read_checks.cc
    read_view.cc remote_changes.cc remote_database.cc remote_iterator.cc remote_transaction.cc
  USES db_write db_read wal format env base)
