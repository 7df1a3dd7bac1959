// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/dump_writer.h"

#include <array>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/transfer/cell_text.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/spreadsheet_guard.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

DumpWriter::DumpWriter(const DumpOptions& options, Output output)
    : options_(options),
      output_(std::move(output)),
      separator_(options.format == FileFormat::kTsv ? '\t' : ',') {
  if (options_.format != FileFormat::kJsonLines) {
    // Without the mark, Excel reads the file in the system's legacy encoding.
    buffer_.append(options_.is_plain ? "" : kByteOrderMark).append("key") += separator_;
    buffer_ += "value\n";
  }
}

Result<void> DumpWriter::AddKeyspace(std::string_view name, const KeyspaceOptions& options) {
  if (options_.format != FileFormat::kJsonLines) {
    return CheckUnnamed(name, "CSV and TSV");
  }
  std::string fields;
  if (!name.empty()) {
    AppendBytesField(fields, "keyspace", name);
  }
  if (options.compression) {
    AppendBytesField(fields, "compression",
                     kCompressionNames.at(static_cast<std::size_t>(*options.compression)));
  }
  if (options.expire_after && options.expire_after->count() > 0 && !options_.drops_expiry) {
    fields += "\"expire_after_ms\":" + std::to_string(options.expire_after->count()) + ",";
  }
  if (!fields.empty()) {
    fields.pop_back();
    buffer_ += "{" + fields + "}\n";
  }
  return {};
}

Result<void> DumpWriter::Add(const Record& record) {
  if (options_.format == FileFormat::kJsonLines) {
    AppendObject(record);
  } else {
    FIRN_TRY(AboutKey(record, AppendRow(record)));
  }
  ++keys_;
  if (buffer_.size() >= kOutputBytes) {
    FIRN_TRY(output_(std::string_view(buffer_).substr(0, cut_)));
    buffer_.erase(0, cut_);
  }
  return {};
}

Result<void> DumpWriter::Finish() { return buffer_.empty() ? Result<void>() : output_(buffer_); }

void DumpWriter::AppendObject(const Record& record) {
  buffer_ += '{';
  if (!record.keyspace.empty()) {
    AppendBytesField(buffer_, "keyspace", record.keyspace);
  }
  AppendBytesField(buffer_, "key", record.key);
  AppendBytesField(buffer_, "value", record.value);
  if (record.expires_at_ms != 0 && !options_.drops_expiry) {
    buffer_ += "\"expires_at_ms\":" + std::to_string(record.expires_at_ms) + ",";
  }
  if (record.lease != 0 && !options_.drops_expiry) {
    std::array<char, 20> id{};
    AppendBytesField(buffer_, "lease",
                     {id.data(), std::to_chars(id.begin(), id.end(), record.lease, 16).ptr});
    buffer_ += "\"lease_ttl\":" + std::to_string(record.lease_ttl) + ",";
  }
  cut_ = buffer_.size() - 1;
  buffer_.back() = '}';
  buffer_ += '\n';
}

Result<void> DumpWriter::AppendCell(std::string_view text, bool is_key) {
  if (options_.is_plain && WithoutGuard(text).size() != text.size()) {
    return BadInput("has the text " + Quoted(text) +
                    ", whose apostrophe a load would remove: dump without --plain");
  }
  // A bare "key" would repeat the header.
  return AppendCellText(buffer_, text,
                        {.is_guarded = !options_.is_plain && NeedsGuard(text),
                         .is_quoted = is_key && (text.empty() || text == "key")});
}

Result<void> DumpWriter::AppendRow(const Record& record) {
  FIRN_TRY(CheckPermanent(record, options_, "CSV and TSV"));
  FIRN_TRY(AppendCell(record.key, true));
  cut_ = buffer_.size();
  buffer_ += separator_;
  FIRN_TRY(AppendCell(record.value, false));
  buffer_ += '\n';
  return {};
}

}  // namespace firn::transfer
