// SPDX-License-Identifier: Apache-2.0
#include "client/database/cluster_url.h"

#include <gtest/gtest.h>

#include "base/text/percent.h"

namespace firn::client::cluster_url_test {
namespace {

using Addresses = std::vector<std::string>;

ClusterUrl Parsed(const std::string& url) { return ParseClusterUrl(url).value(); }

TEST(ClusterUrl, TakesHostsAsPeopleWriteThem) {
  EXPECT_EQ(Parsed(" FIRN://a, b_2.example:80 ,[::1],[fe80::1%25eth0]:2,a:7101,/\n").endpoints,
            (Addresses{"a:7101", "b_2.example:80", "[::1]:7101", "[fe80::1%eth0]:2"}));
  EXPECT_EQ(Parsed("firn+unix:///run/user@1/a b%3F/?timeout=1s").endpoints,
            Addresses{"unix:///run/user@1/a b?"});
  EXPECT_EQ(Parsed("firn+unix:///a%2541").endpoints, Addresses{"unix:///a%2541"});
  EXPECT_EQ(Parsed("firn://[fe80::1%2512]").endpoints, Addresses{"[fe80::1%2512]:7101"});
}

TEST(ClusterUrl, TakesParameters) {
  const ClusterUrl url =
      Parsed("firns://a:1/?timeout=2.5 & token=a+b==&ca=users/a@b/ca&cert=c%26&key=k&");
  EXPECT_TRUE(url.has_tls);
  EXPECT_EQ(url.timeout.count(), 2'500);
  EXPECT_EQ((Addresses{url.token, url.ca_file, url.certificate_file, url.key_file}),
            (Addresses{"a+b==", "users/a@b/ca", "c&", "k"}));
  EXPECT_EQ(Parsed("firn://a:1?token=ann@example.org").token, "ann@example.org");
}

TEST(ClusterUrl, TakesPasswordsWithOrWithoutEncoding) {
  for (const std::string password :
       {"p@ss", "a/b?c#d", "@", "1/2", "1?2", "a?b=c&d", "x@y/z", " :, ", "100%", ""}) {
    for (const char* rest : {"@a,b:2", "@a/?timeout=1s"}) {
      const ClusterUrl url = Parsed("firn://ann@example.org:" + password + rest);
      EXPECT_EQ((Addresses{url.user, url.password, url.endpoints[0]}),
                (Addresses{"ann@example.org", password, "a:7101"}));
    }
    const ClusterUrl named = Parsed("firn://ann:" + text::PercentEncodeUrl(password) + "@a/b");
    EXPECT_EQ((Addresses{named.password, named.keyspace}), (Addresses{password, "b"}));
    EXPECT_EQ(Parsed("firn+unix://ann:" + password + "@/s").password, password);
  }
  EXPECT_EQ(Parsed("firn://ann:%40%25+@a").password, "@%+");
}

TEST(ClusterUrl, TakesAKeyspaceAsAPathOrAParameter) {
  for (const char* url :
       {"firn://a,b:2/search", "firn://a,b:2/search/?timeout=1s", "firn://a,b:2/?keyspace=search",
        "firn://ann:1/2@a,b:2/search", "firn://a,b:2/%73earch?token=ann@example.org:x"}) {
    EXPECT_EQ(Parsed(url).keyspace, "search") << url;
    EXPECT_EQ(Parsed(url).endpoints, (Addresses{"a:7101", "b:2"})) << url;
  }
  EXPECT_EQ(Parsed("firn://[::1]/B%C3%BCcher%2F%00-\xC3\xBC").keyspace,
            std::string("B\xC3\xBC"
                        "cher/\0-\xC3\xBC",
                        12));
  EXPECT_EQ(Parsed("firn+unix:///run/s?keyspace=a%26b").keyspace, "a&b");
  EXPECT_EQ(Parsed("firn+unix:///run/s").keyspace, "");
}

TEST(ClusterUrl, FindsNoKeyspaceInAUrlThatIsValidWithoutOne) {
  const ClusterUrl password = Parsed("firn://ann:1/x?a=b@c");
  EXPECT_EQ((Addresses{password.password, password.endpoints[0], password.keyspace}),
            (Addresses{"1/x?a=b", "c:7101", ""}));
  const ClusterUrl file = Parsed("firns://a:1?ca=ann@b/ca");
  EXPECT_EQ((Addresses{file.ca_file, file.endpoints[0], file.keyspace}),
            (Addresses{"ann@b/ca", "a:1", ""}));
}

TEST(ClusterUrl, TakesAMirror) {
  EXPECT_FALSE(Parsed("firn://a/b").mirror);
  const remote::MirrorSettings whole = Parsed("firn://a/b?mirror=1.5").mirror.value();
  EXPECT_EQ(whole.lag.count(), 1'500);
  EXPECT_TRUE(whole.prefix.empty() && !whole.memory_bytes);
  const remote::MirrorSettings part =
      Parsed("firn://a?mirror_prefix=u/%00%26&mirror_memory=4MiB&mirror=10ms").mirror.value();
  EXPECT_EQ(part.lag.count(), 10);
  EXPECT_EQ(part.prefix, std::string("u/\0&", 4));
  EXPECT_EQ(part.memory_bytes, std::size_t{4} << 20);
}

TEST(ClusterUrl, SaysHowToCorrectAMirror) {
  for (const auto& [query, hint] :
       {std::pair{"mirror=true", "as in mirror=1s"}, std::pair{"mirror=0", "as in mirror=1s"},
        std::pair{"mirror=9ms", "between 10ms and"}, std::pair{"mirror=366d", "and 365d"},
        std::pair{"mirror_prefix=p", "add mirror=1s"},
        std::pair{"mirror_memory=1GiB", "add mirror=1s"},
        std::pair{"mirror=1s&mirror_memory=4095KiB", "between 4MiB and"},
        std::pair{"mirror=1s&mirror_memory=17TiB", "and 16TiB"},
        std::pair{"mirror=1s&mirror_memory=much", "like 1GiB"},
        std::pair{"mirror=1s&mirror=2s", "twice"}, std::pair{"mirror_lag=1s", "mirror_prefix"}}) {
    const Result<ClusterUrl> parsed = ParseClusterUrl(std::string("firn://a?") + query);
    ASSERT_FALSE(parsed) << query;
    EXPECT_NE(parsed.error().context.find(hint), std::string::npos) << parsed.error().context;
  }
}

TEST(ClusterUrl, RefusesMistakesWithoutQuotingThem) {
  for (const char* url : {"firn://",
                          "zq://a",
                          "firn://ann:zq",
                          "firn://ann:zq@",
                          "firn://zq@a",
                          "firn://:zq@a",
                          "firn://a:0",
                          "firn://a:65536",
                          "firn://a:",
                          "firn://::1",
                          "firn://[::1",
                          "firn://[]",
                          "firn://a zq",
                          "firn://a/zq/zq",
                          "firn://a//zq",
                          "firn:///zq",
                          "firn://a/zq,b",
                          "firn://a/zq%",
                          "firn://a/token=zq",
                          "firn://a/ann:zq",
                          "firn://ann:zq/a",
                          "firn://a/zq?keyspace=zq",
                          "firn://a?keyspace=zq&keyspace=zq",
                          "firn://a?keyspace=",
                          "firn://a?keyspace=x;token=zq",
                          "firns://a:1/x?ca=zq@zq/zq",
                          "firn://a#zq",
                          "firn://a,firn://ann:zq@b",
                          "firn://ann:zq@a,firn://ann:zq@b",
                          "firn://a?zq",
                          "firn://a?token=x&zq=",
                          "firn://a?password=zq",
                          "firn://a:1?tokn=x@zq",
                          "firn://a:1/db/2?token=x@zq",
                          "firn://a?token=",
                          "firn://a?token=zq%0Azq",
                          "firn://a?token=zq&token=zq",
                          "firn://ann:zq@a?token=zq",
                          "firn://a?timeout=1s?token=zq",
                          "firn://a?timeout=0",
                          "firn://a?open_timeout=zq",
                          "firn://a?ca=zq",
                          "firns://a?ca=x;token=zq",
                          "firns://a?cert=zq",
                          "firns://a?cert=c&key=-----BEGIN zq",
                          "firn+unix://zq",
                          "firn+unix:///ann:zq@/s",
                          "firn+unix:///s&token=zq",
                          "firn+unix://ann:x@/zq@/s"}) {
    const Result<ClusterUrl> parsed = ParseClusterUrl(url);
    ASSERT_FALSE(parsed) << url;
    EXPECT_EQ(parsed.error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(parsed.error().context.find("zq"), std::string::npos) << url;
  }
}

}  // namespace
}  // namespace firn::client::cluster_url_test
