// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_output.h"

#include <utility>

#include "base/check.h"
#include "base/hash.h"

namespace firn {

Result<void> TableOutput::BeginNamed(const TableName& name, std::uint64_t expected_entries) {
  name_ = name;
  FIRN_TRY_ASSIGN(writer_, TableWriter::Create({
                               .files = setup_.files,
                               .path = setup_.tables.PathOf(name_),
                               .table_id = Mix64(setup_.seed, name_.number.value),
                               .creation = name_.number.value,
                               .block_bytes = setup_.options.block_bytes,
                               .bloom_bits_per_key = setup_.options.bloom_bits_per_key,
                               .compression = setup_.options.compression,
                               .codecs = setup_.codecs,
                               .expected_entries = expected_entries,
                               .now = setup_.now,
                               .expiry_applied_to = setup_.expiry_applied_to,
                               .stores_sample = true,
                           }));
  return {};
}

Result<TableMeta> TableOutput::Finish() {
  FIRN_TRY_ASSIGN(UnsyncedTable table, Complete());
  FIRN_TRY(table.file.Keep());
  return std::move(table.meta);
}

Result<UnsyncedTable> TableOutput::Complete() {
  // Frees the writer's memory on every path, before the caller waits for the sync.
  const std::unique_ptr<TableWriter> writer = std::move(writer_);
  FIRN_TRY_ASSIGN(TableProperties properties, writer->Complete());
  return UnsyncedTable{.meta = {.name = name_,
                                .properties = std::move(properties),
                                .range_deletes_applied_to = setup_.range_deletes_applied_to,
                                .half_expired_at = writer->half_expired_at(),
                                .holds_operands = writer->holds_operands()},
                       .file = writer->TakeFile()};
}

}  // namespace firn
