// SPDX-License-Identifier: Apache-2.0
//
// Turns rows of the engine's table of options into settings.
#pragma once

#include <string>
#include <string_view>

#include "db/option_field.h"
#include "db/option_table.h"
#include "firn/result.h"
#include "server/config/settings.h"

namespace firn::server {

// Convert between an option and the text of its setting. An integer with "bytes" in its name has
// units such as MiB, and an optional that is unset is the empty text.
Result<void> ParseOption(const OptionRow& row, const OptionField& field, std::string_view text);
std::string FormatOption(const OptionRow& row, const OptionField& field);

// The row must have a setting, and outlive the result.
Setting SettingOf(const OptionRow& row);

}  // namespace firn::server
