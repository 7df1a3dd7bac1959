// SPDX-License-Identifier: Apache-2.0
#include "net/tls/pem_pair.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "env/testing/temporary_directory.h"
#include "net/tls/certificates_testing.h"

namespace firn::net::pem_pair_test {
namespace {

TEST(PemFiles, KeepKeysPrivateAndAreNeverOverwritten) {
  const TemporaryDirectory directory;
  const std::string stem = directory / "ca";
  WritePem(stem, TestAuthority()).value();
  struct stat status{};
  ASSERT_EQ(::stat((stem + ".key").c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0600u);
  EXPECT_EQ(WritePem(stem, {}).error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(std::filesystem::file_size(stem + ".pem"), TestAuthority().certificate.size());
}

TEST(PemFiles, LeaveNoKeyWithoutItsCertificate) {
  const TemporaryDirectory directory;
  const std::string stem = directory / "node-1";
  std::ofstream(stem + ".pem") << "here already";
  EXPECT_EQ(WritePem(stem, TestAuthority()).error().code, ErrorCode::kAlreadyExists);
  EXPECT_FALSE(std::filesystem::exists(stem + ".key"));
  EXPECT_EQ(WritePem(directory / "missing/node-1", TestAuthority()).error().code,
            ErrorCode::kNotFound);
}

}  // namespace

}  // namespace firn::net::pem_pair_test
