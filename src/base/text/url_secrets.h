// SPDX-License-Identifier: Apache-2.0
//
// Keeps the passwords and tokens of URLs out of messages. People paste a cluster's URL into the
// wrong argument, and mistype it, so any text that quotes their input may contain one.
#pragma once

#include <string>
#include <string_view>

namespace firn::text {

// Replaces each secret of a URL in `text` with "***". The URL need not be well-formed. Text that
// does not look like a URL stays as it is, because "user:ann@example.com" is an ordinary key.
std::string HideUrlSecrets(std::string_view text);

}  // namespace firn::text
