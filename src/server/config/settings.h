// SPDX-License-Identifier: Apache-2.0
//
// The table of settings. It drives the flags, the environment, the configuration file, --help and
// `firn config show`.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "firn/result.h"
#include "server/config/config.h"

namespace firn::server {

struct Setting {
  std::string_view name;         // "peer-listen"
  std::string_view placeholder;  // Stands for the value in --help: "HOST:PORT".
  std::string_view about;
  // Returns kInvalidArgument with a description of the valid values.
  std::function<Result<void>(Config& config, std::string_view text)> set;
  std::function<std::string(const Config& config)> get;
  // Secrets are never displayed and cannot be flags, which other local users can see.
  bool is_secret = false;
  bool is_real = false;  // The configuration file may give it as a float.
};
// In display order.
std::span<const Setting> Settings();

}  // namespace firn::server
