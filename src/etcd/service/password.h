// SPDX-License-Identifier: Apache-2.0
//
// Passwords as etcd keeps them, by bcrypt.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace firn::server {

// Bcrypt looks at no more, and ends at the first zero byte.
inline constexpr std::size_t kPasswordBytesMax = 72;

// Why a new password is refused, because a part of it would not count; empty: it is not.
std::string_view WhyUnusable(std::string_view password);

// Takes about a tenth of a second.
std::string HashPassword(const std::string& password);
// The hash of a password that nobody knows.
std::string HashUnknownPassword();
// False for every password if the hash is empty. As slow.
bool IsPassword(const std::string& password, const std::string& hash);

// That nobody can guess.
std::string RandomBytes(std::size_t count);

}  // namespace firn::server
