// SPDX-License-Identifier: Apache-2.0
//
// The text of RocksDB's OPTIONS files, for what its C API does not reveal.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

class RocksDBOptionsFile {
 public:
  // Reads the latest file. Without one, no option is set.
  static Result<RocksDBOptionsFile> Read(const std::string& directory);

  // Both return "" for an option that is missing or null.
  std::string_view OfDatabase(std::string_view name) const;
  std::string_view OfFamily(std::string_view family, std::string_view name) const;

  // Whether DBWithTTL has opened the database last, or according to any file.
  bool has_ttl() const { return has_ttl_; }
  bool ever_had_ttl() const { return ever_had_ttl_; }
  // The lifetime that DBWithTTL last had for the family, if it is recorded. 0 is for ever.
  std::optional<std::chrono::seconds> TtlOf(std::string_view family) const;

 private:
  std::string text_;
  bool has_ttl_ = false;
  bool ever_had_ttl_ = false;
};

}  // namespace firn::cli
