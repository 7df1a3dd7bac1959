// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/passwords.h"

#include <crypt.h>
#include <openssl/crypto.h>

#include <array>
#include <memory>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "base/random.h"

namespace firn::server {

namespace {

constexpr const char* kBcrypt = "$2a$";
constexpr unsigned long kCost = 10;  // etcd's default.
constexpr int kSaltBytes = 16;
// A dummy for users without a password. It matches no input.
constexpr const char* kNoHash = "$2a$10$......................";

std::string Crypt(const std::string& password, const char* setting) {
  const auto space = std::make_unique<crypt_data>();
  const char* hash = ::crypt_r(password.c_str(), setting, space.get());
  return hash == nullptr ? "" : hash;
}

}  // namespace

std::string RandomBytes(std::size_t count) {
  std::string bytes;
  while (bytes.size() < count) {
    PutLittle(bytes, EntropySeed());
  }
  bytes.resize(count);
  return bytes;
}

std::string HashPassword(const std::string& password) {
  const std::string salt = RandomBytes(kSaltBytes);
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  const char* made = ::crypt_gensalt_rn(kBcrypt, kCost, salt.data(), kSaltBytes, setting.data(),
                                        static_cast<int>(setting.size()));
  FIRN_CHECK(made != nullptr);
  return Crypt(password, made);
}

std::string HashUnknownPassword() {
  return HashPassword(std::to_string(EntropySeed()) + std::to_string(EntropySeed()));
}

std::string_view ValidatePassword(std::string_view password) {
  if (password.size() > kPasswordBytesMax) {
    return "password length exceeds 72 bytes";
  }
  return password.contains('\0') ? "password contains a zero byte" : "";
}

bool CheckPassword(const std::string& password, const std::string& hash) {
  const std::string made = Crypt(password, hash.empty() ? kNoHash : hash.c_str());
  return !hash.empty() && made.size() == hash.size() &&
         CRYPTO_memcmp(made.data(), hash.data(), hash.size()) == 0;
}

}  // namespace firn::server
