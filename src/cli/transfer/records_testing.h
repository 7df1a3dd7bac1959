// SPDX-License-Identifier: Apache-2.0
//
// Reads files from memory, and shows their records as text.
#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "cli/transfer/file_reader.h"
#include "cli/transfer/row_numberer.h"

namespace firn::transfer {

// Returns at most `piece_bytes` at a time, as a pipe may.
inline ByteSource SourceOfBytes(std::string bytes, std::size_t piece_bytes = SIZE_MAX) {
  return [bytes = std::move(bytes), piece_bytes,
          at = std::size_t{0}](std::span<char> out) mutable -> Result<std::size_t> {
    const std::size_t count = bytes.copy(out.data(), std::min(out.size(), piece_bytes), at);
    at += count;
    return count;
  };
}

// One line a record: "[keyspace] key=value", and its expiry or lease.
class ListingSink final : public RecordSink {
 public:
  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override {
    text += "[" + std::string(name) + "]";
    if (options.compression) {
      (text += " ") += kCompressionNames.at(static_cast<std::size_t>(*options.compression));
    }
    if (options.expire_after && options.expire_after->count() > 0) {
      text += " ttl " + std::to_string(options.expire_after->count());
    }
    text += "\n";
    return {};
  }

  Result<void> Add(const Record& record) override {
    text += record.keyspace.empty() ? "" : "[" + std::string(record.keyspace) + "] ";
    text.append(record.key).append("=").append(record.value);
    if (record.expires_at_ms != 0) {
      text += " until " + std::to_string(record.expires_at_ms);
    }
    if (record.lease != 0) {
      text += " lease " + std::to_string(record.lease) + " " + std::to_string(record.lease_ttl);
    }
    text += "\n";
    return {};
  }

  std::string text;
};

// The records, warnings and bad rows of a file called "f", or else its error.
inline std::string ListFile(ByteSource source, InputOptions options = {}, bool sets_aside = false) {
  ListingSink sink;
  options.warn = [&sink](const std::string& text) {
    sink.text += "warning: " + text + "\n";
    return Result<void>();
  };
  if (sets_aside) {
    options.set_aside = [&sink](const BadRow& row) {
      sink.text.append("bad: " + row.origin.Describe() + ": ").append(row.cause);
      sink.text += " <- " + Quoted(row.text) + "\n";
      return Result<void>();
    };
  }
  RowNumberer numberer(options, sink);
  const Result<void> read = ReadRecords("f", std::move(source), options, numberer);
  return read ? sink.text : "error: " + read.error().context + "\n";
}

}  // namespace firn::transfer
