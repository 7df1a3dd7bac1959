// SPDX-License-Identifier: Apache-2.0
//
// The table of etcd's flags, with what Firn does for each. docs/reference/etcd_flags.py reads
// the table's source to generate the reference.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

inline Result<std::string> Verbatim(const std::string& text) { return text; }

struct EtcdFlags {
  enum Treatment : std::uint8_t {
    kSetting,      // `text` is the setting.
    kCombined,     // FlagTranslator evaluates it together with other flags.
    kIgnored,      // `text` is the reason.
    kUnsupported,  // `text` is the reason.
  };
  Treatment treatment;
  std::string_view names;  // Separated by spaces. A trailing "?" marks a boolean.
  std::string_view text{};
  Result<std::string> (*convert)(const std::string&) = Verbatim;
  std::string_view harmless = "false";  // Values that are not refused.
};

std::span<const EtcdFlags> EtcdFlagTable();

inline constexpr std::string_view kNativeFlagPrefix = "firn-";

struct KnownFlag {
  std::string name;      // Without "experimental-".
  const EtcdFlags* row;  // Null for --firn-SETTING.
  bool is_boolean;
};

// `name` has no leading dashes.
std::optional<KnownFlag> FindEtcdFlag(std::string name);

}  // namespace firn::cli
