// SPDX-License-Identifier: Apache-2.0
#include "client/calls/metadata.h"

#include <algorithm>

#include "base/check.h"
#include "base/printable.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"

namespace firn::client {

Result<void> CheckMetadata(std::string_view name, std::string_view value) {
  if (name.empty() ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string_view::npos) {
    return Error{ErrorCode::kInvalidArgument,
                 "invalid metadata name \"" + Printable(name) + "\": use a-z, 0-9, and - _ ."};
  }
  const auto bad = std::ranges::find_if(value, [](char c) { return c < ' ' || c > '~'; });
  if (bad != value.end() && !name.ends_with("-bin")) {
    return Error{ErrorCode::kInvalidArgument,
                 "the " + std::string(name) + " must be one line of printable ASCII, but has " +
                     Printable({&*bad, 1}) + " at offset " + std::to_string(bad - value.begin())};
  }
  return {};
}

Result<std::string> ReadToken(std::string_view saved) {
  FIRN_TRY_ASSIGN(const std::string decoded, DecodeSavedText(saved, "the token"));
  std::string token(text::Trim(decoded));
  if (const Result<void> valid = CheckMetadata("token", token); !valid) {
    return Error{ErrorCode::kInvalidArgument,
                 valid.error().context + "; use the output of 'firn etcd token'"};
  }
  return token;
}

}  // namespace firn::client
