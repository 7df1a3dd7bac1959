// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "base/text/ascii.h"
#include "base/text/base64.h"
#include "base/text/byte_size.h"
#include "base/text/hex.h"
#include "base/text/percent.h"
#include "base/text/timestamp.h"

namespace firn::text {
namespace {

using namespace std::chrono_literals;

TEST(Text, TrimsEitherSide) {
  EXPECT_EQ(Trim(" \ta b\r\n"), "a b");
  EXPECT_EQ(Trim(" \n"), "");
  EXPECT_EQ(Trim("//", "/"), "");
  EXPECT_EQ(TrimLeft("/a/", "/"), "a/");
  EXPECT_EQ(TrimRight("/a/", "/"), "/a");
}

TEST(Text, ChangesTheCaseOfAsciiLettersOnly) {
  EXPECT_EQ(LowerCase("@AZ[Ä"), "@az[Ä");
  EXPECT_EQ(UpperCase("`az{ä"), "`AZ{ä");
  EXPECT_TRUE(EqualsIgnoringCase("Host", "hOST"));
  EXPECT_FALSE(EqualsIgnoringCase("Host", "Hosts"));
}

TEST(Text, EncodingsKeepEveryByte) {
  for (std::string bytes; bytes.size() <= 256; bytes += static_cast<char>(bytes.size())) {
    EXPECT_EQ(ParseHex(Hex(bytes)).value(), bytes);
    EXPECT_EQ(ParseBase64(Base64(bytes)).value(), bytes);
    EXPECT_EQ(ParseBase64Url(Base64Url(bytes)), bytes);
    EXPECT_EQ(PercentDecode(PercentEncodeUrl(bytes)), bytes);
    EXPECT_EQ(PercentDecode(PercentEncodeHeader(bytes)), bytes);
  }
}

TEST(Text, WritesAndParsesHex) {
  EXPECT_EQ(Hex("\x01\xfe"), "01fe");
  EXPECT_EQ(HexNumber(0), "0");
  EXPECT_EQ(HexNumber(0xab, 8), "000000ab");
  EXPECT_EQ(HexNumber(~std::uint64_t{0}, 8), "ffffffffffffffff");
  EXPECT_EQ(ParseHexNumber("aB"), 0xabU);
  for (const char* bad : {"", "-1", "0x1", "1 ", "10000000000000000"}) {
    EXPECT_FALSE(ParseHexNumber(bad)) << bad;
  }
  EXPECT_FALSE(ParseHexByte("00", 3));
  EXPECT_EQ(ParseHex("00f").error().context,
            "invalid hexadecimal text at offset 2: expected two digits per byte");
}

TEST(Text, WritesAndParsesBase64) {
  EXPECT_EQ(Base64("\xfb\xff"), "+/8=");
  EXPECT_EQ(Base64Url("\xfb\xff"), "-_8");
  EXPECT_EQ(ParseUnpaddedBase64("Zg").value(), "f");
  for (const char* bad : {"Zg", "Z===", "Z=g=", "-_8="}) {
    EXPECT_FALSE(ParseBase64(bad)) << bad;
  }
  for (const char* bad : {"Zg==", "Zh", "Z", "+/8"}) {
    EXPECT_FALSE(ParseBase64Url(bad)) << bad;
  }
}

TEST(Text, PercentEncodesWhatEachUseRequires) {
  EXPECT_EQ(PercentEncodeUrl("A~/ +", "/"), "A~/%20%2B");
  EXPECT_EQ(PercentEncodeWord("+ %\x7f", HexCase::kLower), "+%20%25%7f");
  EXPECT_EQ(PercentEncodeHeader(" a b\xff "), "%20a b%FF%20");
  for (const char* bad : {"%", "%1", "%1g"}) {
    EXPECT_FALSE(PercentDecode(bad)) << bad;
  }
}

TEST(Text, WritesAndParsesSizes) {
  EXPECT_EQ(RoundedSize(1023), "1023 B");
  EXPECT_EQ(RoundedSize(1536), "1.5 KiB");
  EXPECT_EQ(RoundedSize(std::uint64_t{1} << 50), "1024.0 TiB");
  EXPECT_EQ(SizeInMebibytes(1 << 19), "0.5 MiB");
  EXPECT_EQ(ParseSize("2KiB"), 2048U);
  for (const char* exact : {"0", "1025", "1KiB", "1536MiB", "1024GiB"}) {
    EXPECT_EQ(ExactSize(ParseSize(exact).value()), exact);
  }
  for (const char* bad : {"", "KiB", "-1", "8589934592GiB", "1.5", "1.5B", "1.G", ".5G", "1,5G",
                          "1 ", "1  G", "1Gbit", "1iB", "1e9", "0.0001K", "9223372.1TB"}) {
    EXPECT_FALSE(ParseSize(bad)) << bad;
  }
}

TEST(Text, SizesAreDecimalUnlessTheirUnitHasAnI) {
  for (const char* size : {"1G", "1GB", "1g", "1 gb", "1000M", "0.001T", "1000000000B"}) {
    EXPECT_EQ(ParseSize(size), 1'000'000'000U) << size;
  }
  for (const char* size : {"512Mi", "512MiB", "512mib", "0.5GiB", "0.50 Gi", "524288Ki"}) {
    EXPECT_EQ(ParseSize(size), 512U << 20) << size;
  }
  EXPECT_EQ(ParseSize("1.5TiB"), std::uint64_t{3} << 39);
  EXPECT_EQ(ParseSize("4.35M"), 4'350'000U);
  EXPECT_EQ(ParseSize("0.99999999999999999999999KiB"), 1023U);
  EXPECT_EQ(ParseSize("0.0G"), 0U);
}

TEST(Text, WritesAndParsesTimestamps) {
  EXPECT_EQ(Timestamp(784'111'777'020ms), "1994-11-06T08:49:37.020Z");
  EXPECT_EQ(Timestamp(-1ms), "1969-12-31T23:59:59.999Z");
  EXPECT_EQ(HttpDate(784'111'777'020ms), "Sun, 06 Nov 1994 08:49:37 GMT");
  EXPECT_EQ(ParseTimestamp("1994-11-06T09:49:37.0209+01:00"), 784'111'777'020ms);
  EXPECT_EQ(ParseCivilTime("11:42").value().of_day, 11h + 42min);
  for (const char* bad : {"", "11:42Z", "1994-11-06T08:49:37", "1994-02-30T08:49:37Z"}) {
    EXPECT_FALSE(ParseTimestamp(bad)) << bad;
  }
}

}  // namespace
}  // namespace firn::text
