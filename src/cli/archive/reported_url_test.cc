// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/reported_url.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::cli {
namespace {

TEST(ReportedUrl, ANodeChoosesNeitherTheProfileNorWhoGetsASessionToken) {
  const std::string foreign = "s3://bucket/a?endpoint=https://store.example";
  s3::Environment own{{"AWS_CONFIG_FILE", "/dev/null"},
                      {"AWS_SHARED_CREDENTIALS_FILE", "/dev/null"}};
  EXPECT_FALSE(CheckReportedUrl(foreign, own));  // A container's credentials would have a token.
  own["AWS_ACCESS_KEY_ID"] = "id";
  EXPECT_TRUE(CheckReportedUrl(foreign, own));
  EXPECT_FALSE(CheckReportedUrl("s3://bucket/a?profile=admin", own));
  own["AWS_SESSION_TOKEN"] = "token";
  EXPECT_NE(CheckReportedUrl(foreign, own).error().context.find("--archive"), std::string::npos);
  EXPECT_TRUE(CheckReportedUrl(foreign + "&anonymous=true", own));
  EXPECT_TRUE(CheckReportedUrl("s3://bucket/a?region=eu-west-1", own));
  EXPECT_TRUE(CheckReportedUrl("/mnt/archive", own));
  own["AWS_ENDPOINT_URL"] = "https://store.example/";
  EXPECT_TRUE(CheckReportedUrl(foreign, own));
}

}  // namespace
}  // namespace firn::cli
