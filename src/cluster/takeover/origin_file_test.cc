// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/origin_file.h"

#include <gtest/gtest.h>

#include "env/volatile_file_system.h"

namespace firn::cluster::origin_file_test {
namespace {

Result<Origin> Read(const std::string& first, const std::string& copy = "") {
  VolatileFileSystem files;
  EXPECT_TRUE(files.CreateDirectory("node"));
  for (const auto& [path, text] :
       {std::pair("node/ORIGIN", first), std::pair("node/ORIGIN.copy", copy)}) {
    EXPECT_TRUE(text.empty() || files.OpenSlotted(path).value()->Write(0, text));
  }
  return ReadOrigin(files, "node");
}

TEST(OriginFile, ReadsWhatReleasesWrote) {
  const Origin origin =
      Read("database 00c0ffee00c0ffee\ncluster 00000000000000ab\napplied 12\nrevision 5\n").value();
  EXPECT_EQ(origin.fingerprint, "00c0ffee00c0ffee");
  EXPECT_EQ(origin.founder, (EtcdPosition{0xab, 12, 0, 5}));
  EXPECT_FALSE(origin.has_checksum);
}

TEST(OriginFile, DetectsEveryFlippedBitAndUsesTheOtherCopy) {
  const std::string intact = Encode(Origin{"00c0ffee00c0ffee", {0xab, 12, 0, 5}});
  for (std::size_t bit = 0; bit < 8 * intact.size(); ++bit) {
    std::string flipped = intact;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    ASSERT_EQ(Read(flipped).error().context, "node/ORIGIN is damaged");
    ASSERT_EQ(Encode(Read(flipped, intact).value()), intact);
    ASSERT_EQ(Encode(Read(intact, flipped).value()), intact);
  }
  EXPECT_TRUE(Read("", intact));
  EXPECT_EQ(Read("").error().code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace firn::cluster::origin_file_test
