// SPDX-License-Identifier: Apache-2.0
#include "base/text/url_secrets.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::text::url_secrets_test {
namespace {

TEST(UrlSecrets, KeepsTheRestOfTheMessage) {
  EXPECT_EQ(HideUrlSecrets("open 'firn://ann:pw@db1,db2:7': failed\nask ann@example.com"),
            "open 'firn://ann:***@db1,db2:7': failed\nask ann@example.com");
  EXPECT_EQ(HideUrlSecrets("firns://db1:7101?token=abc: not found"),
            "firns://db1:7101?token=***: not found");
  EXPECT_EQ(HideUrlSecrets("https://ann:pw@proxy/?a=b"), "https://ann:***@proxy/?a=b");
}

TEST(UrlSecrets, HidesTheSecretsOfMistypedUrls) {
  for (const char* url : {"firn://ann:SECRET",
                          "firn://SECRET@db1",
                          "firn:/ann:SECRET@db1",
                          "firns//ann:SECRET@db1",
                          "firns/ann:SECRET@db1",
                          "FIRN:ann:SECRET@db1",
                          "frin://ann:SECRET@db1",
                          "frin:/ann:SECRET@db1",
                          "/srv/firn:/ann:SECRET@db1",
                          "--data=firn://ann:SECRET@db1",
                          "firn://db1&token=SECRET",
                          "firn://db1?tokn=SECRET",
                          "db1:7101?token=SECRET",
                          "frin://db1;Password=SECRET",
                          "firn+unix://ann:SECRET@/run/s",
                          "firn://ann:SECRET @/?=,SECRET@db1?token=SECRET",
                          "firn://ann:12/SECRET@db1",
                          "firn://ann:12 SECRET@db1",
                          "firn://db1:7101?token=SECRET@SECRET",
                          "firn://db1?token=SECRET@SECRET",
                          "firn://a:SECRET@db1,firn://b:SECRET@db2"}) {
    const std::string shown = HideUrlSecrets("'" + std::string(url) + "' is wrong");
    EXPECT_EQ(shown.find("SECRET"), std::string::npos) << shown;
    EXPECT_TRUE(shown.ends_with("' is wrong")) << shown;
  }
}

TEST(UrlSecrets, LeavesOtherTextAlone) {
  for (const char* text :
       {"", "\n\n", "firn: key user:ann@example.com", "/var/lib/firn/a:b@c=d", "firn://...: wrong",
        "firn://db1:7101,[::1]:7101: block @4096", "s3://bucket/a:b@c?endpoint=http://minio:9000",
        "http://db1:port", "--auth-token=simple", "firn+unix:///run/firn.sock", "firn:"}) {
    EXPECT_EQ(HideUrlSecrets(text), text);
  }
}

}  // namespace
}  // namespace firn::text::url_secrets_test
