// SPDX-License-Identifier: Apache-2.0
//
// A value in a parsed JSON document, which it keeps alive. No access fails: a value that is missing
// or has another type reads as empty.
#pragma once

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace firn {

class JsonView {
 public:
  // Malformed text gives a missing value.
  static JsonView Parse(std::string_view text);

  bool exists() const { return value_ != nullptr; }
  JsonView operator[](const char* field) const;
  // The fields of an object by name, or the elements of an array by index.
  std::vector<std::pair<std::string, JsonView>> Items() const;

  bool IsString() const;
  bool IsTrue() const;
  std::optional<double> Number() const;
  std::string String() const;

 private:
  JsonView ViewOf(const nlohmann::json& part) const;

  std::shared_ptr<const nlohmann::json> value_;
};

}  // namespace firn
