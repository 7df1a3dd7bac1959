// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/settings.h"

#include <gtest/gtest.h>

#include "archive/s3/bucket_testing.h"
#include "archive/s3/credential_source.h"
#include "base/text/percent.h"

namespace firn::s3::settings_test {

using enum ErrorCode;

// These tests only compute addresses. They open no store.
class BucketSettings : public BucketTest {
 protected:
  Result<std::string> AddressOf(const std::string& url) const {
    FIRN_TRY_ASSIGN(const StoreUrl parsed, ParseStoreUrl(url));
    FIRN_TRY_ASSIGN(const Settings settings,
                    ResolveSettings(std::get<BucketUrl>(parsed), {}, environment_));
    return settings.BucketAddress(settings.options.region);
  }
};

TEST_F(BucketSettings, AddressAwsByRegion) {
  EXPECT_EQ(AddressOf("s3://b/p").value(), "https://b.s3.us-east-1.amazonaws.com");
  Write(".aws/config", "[default]\nregion = eu-west-1\n");
  EXPECT_EQ(AddressOf("s3://b.c").value(), "https://s3.eu-west-1.amazonaws.com/b.c");
  environment_["AWS_DEFAULT_REGION"] = "eu-west-2";
  EXPECT_EQ(AddressOf("s3://b?addressing=path").value(), "https://s3.eu-west-2.amazonaws.com/b");
  environment_["AWS_REGION"] = "eu-west-3";
  EXPECT_EQ(AddressOf("s3://b").value(), "https://b.s3.eu-west-3.amazonaws.com");
  EXPECT_EQ(AddressOf("s3://b?region=cn-north-1").value(),
            "https://b.s3.cn-north-1.amazonaws.com.cn");
}

TEST_F(BucketSettings, AddressEachPartitionInItsOwnDomain) {
  for (const std::string host :
       {"us-gov-west-1.amazonaws.com", "eusc-de-east-1.amazonaws.eu", "us-iso-east-1.c2s.ic.gov",
        "us-isob-east-1.sc2s.sgov.gov", "eu-isoe-west-1.cloud.adc-e.uk",
        "us-isof-south-1.csp.hci.ic.gov"}) {
    environment_["AWS_REGION"] = host.substr(0, host.find('.'));
    EXPECT_EQ(AddressOf("s3://b").value(), "https://b.s3." + host);
    EXPECT_EQ(ResolveSettings({.bucket = "b"}, {}, environment_)->sts_endpoint,
              "https://sts." + host);
  }
}

TEST_F(BucketSettings, SelectFipsAndDualStackEndpoints) {
  const auto sts = [&] { return ResolveSettings({.bucket = "b"}, {}, environment_)->sts_endpoint; };
  environment_["AWS_USE_FIPS_ENDPOINT"] = "True";
  EXPECT_EQ(AddressOf("s3://b").value(), "https://b.s3-fips.us-east-1.amazonaws.com");
  EXPECT_EQ(sts(), "https://sts-fips.us-east-1.amazonaws.com");
  Write(".aws/config", "[default]\nuse_dualstack_endpoint = true\n");
  EXPECT_EQ(AddressOf("s3://b").value(), "https://b.s3-fips.dualstack.us-east-1.amazonaws.com");
  environment_["AWS_USE_FIPS_ENDPOINT"] = "false";
  EXPECT_EQ(AddressOf("s3://b").value(), "https://b.s3.dualstack.us-east-1.amazonaws.com");
  EXPECT_EQ(sts(), "https://sts.us-east-1.api.aws");
}

TEST_F(BucketSettings, WarnOfPlainHttpToAnotherMachine) {
  for (const std::string endpoint :
       {"https://minio.example", "http://127.0.0.2:9", "http://LOCALHOST", "http://[::1]:9/s3"}) {
    EXPECT_FALSE(PlainHttpWarning("s3://b?endpoint=" + endpoint, environment_)) << endpoint;
  }
  environment_["AWS_ENDPOINT_URL"] = "http://127.0.0.1.example:9000";
  EXPECT_TRUE(PlainHttpWarning("s3://b", environment_).value_or("").contains("has no TLS"));
  EXPECT_FALSE(PlainHttpWarning("/a/directory", environment_));
}

TEST_F(BucketSettings, AcceptOnlyAContainerEndpointThatIsLocalOrHasTls) {
  const auto url_for = [&](const std::string& kind, const std::string& value) {
    environment_["AWS_CONTAINER_CREDENTIALS_" + kind + "_URI"] = value;
    return ContainerCredentialsUrl(Profile::Load(environment_, "").value());
  };
  for (const char* url :
       {"", "http://localhost:9/v1", "http://[::1]/v1", "https://agent.example/v1"}) {
    EXPECT_EQ(url_for("FULL", url).value(), url);
  }
  for (const char* url : {"http://agent.example/v1", "http://127.0.0.1:9@agent.example",
                          "file://localhost/a", "localhost"}) {
    EXPECT_TRUE(FailsWith(url_for("FULL", url), kInvalidArgument, "must use https")) << url;
  }
  EXPECT_TRUE(url_for("RELATIVE", "/v2/id").value().ends_with(".2/v2/id"));
  EXPECT_TRUE(FailsWith(url_for("RELATIVE", "v2/id"), kInvalidArgument, "slash"));
}

TEST_F(BucketSettings, PreferTheMostSpecificEndpoint) {
  Write(".aws/config", "[default]\nendpoint_url = http://profile/\n");
  EXPECT_EQ(AddressOf("s3://b").value(), "http://profile/b");
  Write(".aws/config",
        "[default]\ns3 =\n  addressing_style = virtual\nendpoint_url = http://profile\n"
        "services = mine\n[services mine]\nsts =\n  endpoint_url = http://sts\n"
        "s3 =\n  endpoint_url = http://service\n");
  EXPECT_EQ(AddressOf("s3://b").value(), "http://b.service");
  environment_["AWS_ENDPOINT_URL"] = "HTTP://all";
  EXPECT_EQ(AddressOf("s3://b").value(), "http://b.all");
  environment_["AWS_ENDPOINT_URL_S3"] = "http://s3";
  EXPECT_EQ(AddressOf("s3://b").value(), "http://b.s3");
  EXPECT_EQ(AddressOf("s3://b?addressing=path&endpoint=http%3A%2F%2F[::1]:9/s3").value(),
            "http://[::1]:9/s3/b");
}

TEST_F(BucketSettings, RefuseWhatIsMalformed) {
  for (const char* url : {"",
                          "s3://",
                          "s3:///p",
                          "s3:/b",
                          "s3:b",
                          "s3//b",
                          "gs://b",
                          "s3://b//p",
                          "s3://b/../p",
                          "s3://host:9000/b",
                          "s3://b?region",
                          "s3://b?region=a&region=b",
                          "s3://b?region=a.b",
                          "s3://b?region=%4",
                          "s3://b?endpoint=host:9000",
                          "s3://b?endpoint=ftp://host",
                          "s3://b?endpoint=http://",
                          "s3://b?addressing=dns",
                          "s3://b?anonymous=1",
                          "file://a/b"}) {
    EXPECT_EQ(FailureOf(AddressOf(url)), kInvalidArgument) << url;
  }
  Write(".aws/config", "[default]\r\n\r\nregion\r\n");
  EXPECT_TRUE(FailsWith(AddressOf("s3://b"), kInvalidArgument, ".aws/config: line 3: expected"));
}

TEST(StoreUrl, NamesABucketOrADirectory) {
  const auto describe = [](const char* url) {
    return std::get<BucketUrl>(ParseStoreUrl(url).value()).Describe();
  };
  EXPECT_EQ(describe("s3://b/"), "s3://b");
  EXPECT_EQ(describe(" S3://b/p/q/?region=r\n"), "s3://b/p/q");
  const TemporaryDirectory directory;
  const std::string path = directory / "a b:c";
  for (const std::string& url :
       {path, "file://" + text::PercentEncodeUrl(path, "/"), "file://localhost" + path}) {
    EXPECT_EQ(OpenObjectStore(url).value()->Url(), path);
  }
}

TEST(Ini, IsReadAsPeopleWriteIt) {
  const IniFile expected = {{"profile a", {{"key", "x#y=z"}, {"region", "r"}}}};
  for (const char* text :
       {"[profile a]\nkey=x#y=z\nregion=r", "[profile a]\nkey\u00A0=x#y=z\u00A0\nregion=r",
        "[profile a]\r\nkey = x#y=z \r\n\r\nregion = r\r\n",
        "# c\n[ profile  \"a\" ] ; c\n  KEY = \"x#y=z\"\n\tregion: r # c\n",
        "[profile a]\rregion = old\rkey = x#y=z\r[profile a]\rregion = r\r"}) {
    EXPECT_EQ(ParseIni(text).value(), expected) << text;
  }
  EXPECT_TRUE(FailsWith(ParseIni("key = 1"), kInvalidArgument, "line 1"));
}

TEST(Ini, ContinuesAValueOnIndentedLines) {
  const IniFile expected = {
      {"a", {{"credential_process", "tool --role x --user=y arn:aws:z"}, {"region", "r"}}}};
  EXPECT_EQ(ParseIni("[a]\ncredential_process = tool\n  --role x\n\n\t--user=y\n  arn:aws:z\n"
                     "  region = r\n")
                .value(),
            expected);
  EXPECT_TRUE(FailsWith(ParseIni("[a]\nk = v\n[b]\n  more"), kInvalidArgument, "line 4"));
}

TEST(Ini, TellsAnIndentedSettingWithAColonFromAUrl) {
  const IniFile expected = {{"a", {{"k", "tool https://h"}, {"endpoint_url", "http://e"}}}};
  EXPECT_EQ(ParseIni("[a]\nk:tool\n https://h\n endpoint_url:http://e\n").value(), expected);
}

}  // namespace firn::s3::settings_test
