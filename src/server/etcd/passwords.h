// SPDX-License-Identifier: Apache-2.0
//
// Hashes passwords with bcrypt, as etcd does.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace firn::server {

// bcrypt ignores anything beyond this length or after a zero byte.
inline constexpr std::size_t kPasswordBytesMax = 72;

// Returns an error message if bcrypt would truncate the password, and an empty string otherwise.
std::string_view ValidatePassword(std::string_view password);

// Takes about 100 ms.
std::string HashPassword(const std::string& password);
// Hashes a random password and discards the password.
std::string HashUnknownPassword();
// An empty hash matches no password, but takes just as long to check.
bool CheckPassword(const std::string& password, const std::string& hash);

// Returns unpredictable bytes.
std::string RandomBytes(std::size_t count);

}  // namespace firn::server
