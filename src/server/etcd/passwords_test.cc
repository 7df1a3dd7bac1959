// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/passwords.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::server::passwords_test {
namespace {

TEST(Password, MatchesOnlyItsOwnHash) {
  const std::string hash = HashPassword("secret");
  EXPECT_TRUE(CheckPassword("secret", hash));
  EXPECT_FALSE(CheckPassword("Secret", hash));
  EXPECT_FALSE(CheckPassword("", hash));
  EXPECT_FALSE(CheckPassword("", ""));
  EXPECT_FALSE(CheckPassword("", HashUnknownPassword()));
}

TEST(Password, IsUnusableIfBcryptWouldTruncateIt) {
  EXPECT_EQ(ValidatePassword(std::string(72, 'x')), "");
  EXPECT_EQ(ValidatePassword(""), "");
  EXPECT_EQ(ValidatePassword(std::string(73, 'x')), "password length exceeds 72 bytes");
  EXPECT_EQ(ValidatePassword(std::string("ab\0cd", 5)), "password contains a zero byte");
}

}  // namespace

}  // namespace firn::server::passwords_test
