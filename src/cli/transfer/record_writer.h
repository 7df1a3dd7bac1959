// SPDX-License-Identifier: Apache-2.0
//
// What the layouts of a dump have in common. Each writes a record unchanged, or refuses it with
// kInvalidArgument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "cli/transfer/file_format.h"
#include "cli/transfer/record.h"

namespace firn::transfer {

struct DumpOptions {
  FileFormat format = FileFormat::kJsonLines;
  bool is_plain = false;  // CSV and TSV get no byte order mark and no guards.
  bool drops_expiry = false;
};

class RecordWriter : public RecordSink {
 public:
  using Output = std::function<Result<void>(std::string_view bytes)>;
  static constexpr std::size_t kOutputBytes = std::size_t{256} << 10;

  virtual Result<void> Finish() = 0;
  virtual std::uint64_t keys() const = 0;
  // What the user should know about the finished output, or "".
  virtual std::string Note() const { return ""; }
};

// For the layouts that hold neither keyspaces nor expiry. `layout` is such as "a table".
inline Result<void> CheckUnnamed(std::string_view keyspace, const std::string& layout) {
  if (keyspace.empty()) {
    return {};
  }
  return BadInput(layout + " cannot hold keyspaces such as " + Quoted(keyspace) +
                  ": dump keys and values as JSON Lines, or add --keyspace or --no-keyspaces");
}

inline Result<void> CheckPermanent(const Record& record, const DumpOptions& options,
                                   const char* layout) {
  if ((record.expires_at_ms == 0 && record.lease == 0) || options.drops_expiry) {
    return {};
  }
  return BadInput(std::string("expires, which ") + layout +
                  " cannot hold: dump keys and values as JSON Lines, or add --no-expiry");
}

// Makes the key the subject of an error such as "has binary data".
inline Result<void> AboutKey(const Record& record, const Result<void>& result) {
  if (result || result.error().code != ErrorCode::kInvalidArgument) {
    return result;
  }
  return BadInput("the key " + Quoted(record.key) + " " + result.error().context);
}

}  // namespace firn::transfer
