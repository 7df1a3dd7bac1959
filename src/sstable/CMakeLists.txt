# SPDX-License-Identifier: Apache-2.0
firn_part(sstable
  SOURCES blob_census.cc blob_file.cc block.cc block_builder.cc block_cache.cc block_checker.cc
    block_memory.cc block_reader.cc block_sizing.cc column_list.cc compression.cc compression_queue.cc damaged_table.cc
    dense_page.cc disk_sampler.cc free_extents.cc index_columns.cc
    packed_list.cc packed_page.cc packing_memory.cc page_runs.cc partition_fences.cc
    partitioned_table.cc phrase_parser.cc phrase_registry.cc phrase_table.cc phrase_trainer.cc
    recent_misses.cc stored_value.cc table.cc table_compressor.cc table_cursor.cc table_dictionary.cc
    table_format.cc table_index.cc table_sample.cc table_scan.cc table_sections.cc table_writer.cc
    token_list.cc token_list_encoder.cc tokenizer.cc
  USES format base env
  LINKS PkgConfig::lz4 PkgConfig::zstd)
if(FIRN_TESTS)
  firn_test(sstable_test SHARDS 2
    SOURCES block_cache_test.cc block_test.cc bloom_filter_test.cc compression_queue_test.cc
      dense_page_test.cc dense_table_test.cc disk_sampler_test.cc free_extents_test.cc packed_list_test.cc
      packed_page_test.cc packed_table_test.cc page_runs_test.cc
      partitioned_table_test.cc phrase_table_test.cc table_damage_test.cc table_dictionary_test.cc
      table_format_test.cc table_index_test.cc table_sample_test.cc table_test.cc
    LINKS firn_sstable
    SLOW Codecs/Damage.* ForgedTable.*
    CONCURRENT *Threads* BlockCache.* BlockCacheConcurrency.* BlockMemory.*
    EXTENDED BlockMemory.WhatWasPreparedIsTakenFirst)
endif()
