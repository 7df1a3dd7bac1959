// SPDX-License-Identifier: Apache-2.0
//
// The server log: one line per event on stderr, with the UTC time, level, event and name=value
// fields, readable by people and programs. Use it for node lifecycle events; per-request lines go
// through the rate-limited AccessLog. Thread-safe.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace firn::net {

enum class LogLevel : std::uint8_t { kInfo, kWarning, kError };

using LogField = std::pair<std::string_view, std::string>;

// Suppresses events below `level`. By default everything is logged.
void SetLogLevel(LogLevel level);

// Quotes values that contain spaces or quotes, and escapes unprintable bytes.
void Log(LogLevel level, std::string_view event, std::initializer_list<LogField> fields = {});

// "event name=value other=\"two words\""
std::string FormatEvent(std::string_view event, std::initializer_list<LogField> fields);

}  // namespace firn::net
