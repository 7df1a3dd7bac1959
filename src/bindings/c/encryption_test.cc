// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <fstream>
#include <memory>
#include <string>

#include "archive/stores/objects.h"
#include "bindings/c/handles.h"
#include "env/testing/temporary_directory.h"
#include "firn/c.h"

namespace firn::c::encryption_test {

TEST(EncryptionInC, ReadsAKeyEncryptsAndRotates) {
  const TemporaryDirectory directory;
  const std::string old_key(32, '\x11');
  const std::string new_key(32, '\x22');
  std::ofstream(directory / "key") << std::string(64, '1');
  firn_value* read = nullptr;
  ASSERT_EQ(firn_read_archive_key((directory / "key").c_str(), &read), nullptr);
  EXPECT_EQ(std::unique_ptr<firn_value>(read)->view(), old_key);

  const firn_store plain{OpenDirectoryStore(directory / "store").value()};
  const auto open = [&](const std::string& key) {
    firn_store* encrypted = nullptr;
    const std::unique_ptr<firn_error> error(
        firn_open_encrypted_store(&plain, key.data(), key.size(), &encrypted));
    return error ? nullptr : std::unique_ptr<firn_store>(encrypted)->store;
  };
  EXPECT_EQ(open("short"), nullptr);
  PutBytes(*open(old_key), "a", "secret").value();
  for (const int keep : {1, 0}) {
    ASSERT_EQ(firn_rotate_archive_key(&plain, old_key.data(), 32, new_key.data(), 32, keep),
              nullptr);
    EXPECT_EQ(GetAll(*open(new_key), "a").value(), "secret");
    EXPECT_EQ(GetAll(*open(old_key), "a").has_value(), keep == 1);
  }
}

}  // namespace firn::c::encryption_test
