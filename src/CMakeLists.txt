# SPDX-License-Identifier: Apache-2.0
# The parts of libfirn.
add_subdirectory(base)
add_subdirectory(env)
add_subdirectory(format)
add_subdirectory(wal)
add_subdirectory(memtable)
add_subdirectory(sstable)
add_subdirectory(db/version)
add_subdirectory(db/compaction)
add_subdirectory(db)
add_subdirectory(archive/stores)
add_subdirectory(archive)
add_subdirectory(bindings/c)
