// SPDX-License-Identifier: Apache-2.0
#include "server/config/config_loader.h"

#include <gtest/gtest.h>

#include <fstream>

#include "base/edit_distance.h"
#include "env/testing/temporary_directory.h"

namespace firn::server::config_loader_test {
namespace {

std::string ErrorOf(const ConfigSources& sources) {
  const Result<LoadedConfig> loaded = LoadConfig(sources);
  return loaded ? "" : loaded.error().context;
}

std::string OriginOf(const LoadedConfig& loaded, const std::string& name) {
  return loaded.origins.find(name)->second;
}

class ConfigTest : public testing::Test {
 protected:
  std::string File(const std::string& text) {
    const std::string path = directory_ / "firn.toml";
    std::ofstream(path) << text;
    return path;
  }
  TemporaryDirectory directory_;
};

TEST_F(ConfigTest, DefaultsAreValid) {
  const LoadedConfig loaded = LoadConfig({}).value();
  EXPECT_EQ(loaded.config.listen, "127.0.0.1:7101");
  EXPECT_EQ(loaded.config.limits.value_bytes_max, std::size_t{16} << 20);
  for (const auto& [name, origin] : loaded.origins) {
    EXPECT_EQ(origin, "default") << name;
  }
}

TEST_F(ConfigTest, ALeaderLeaseIsAtMostHalfOfTheElectionTimeout) {
  ConfigSources sources;
  for (const char* lease : {"0", "250ms"}) {
    sources.flags = {{"leader-lease", lease}};
    EXPECT_EQ(ErrorOf(sources), "");
  }
  sources.flags = {{"leader-lease", "251ms"}};
  EXPECT_NE(ErrorOf(sources).find("must be at most 250ms"), std::string::npos);
}

TEST_F(ConfigTest, FlagsOverrideEnvironmentWhichOverridesFile) {
  const std::string file =
      File("data = \"of-file\"\nmemory = \"1GiB\"\nworkers = 3\nlearner = true\n");
  const LoadedConfig loaded =
      LoadConfig({.flags = {{"data", "of-flag"}},
                  .environment = {{"FIRN_DATA", "of-environment"}, {"FIRN_MEMORY", "512MiB"}},
                  .file = file})
          .value();
  EXPECT_EQ(loaded.config.data, "of-flag");
  EXPECT_EQ(OriginOf(loaded, "data"), "flag --data");
  EXPECT_EQ(loaded.config.engine.memory_budget_bytes, std::size_t{512} << 20);
  EXPECT_EQ(OriginOf(loaded, "memory"), "environment FIRN_MEMORY");
  EXPECT_EQ(loaded.config.workers, 3U);
  EXPECT_TRUE(loaded.config.learner);
  EXPECT_EQ(OriginOf(loaded, "workers"), "file " + file);
  EXPECT_EQ(OriginOf(loaded, "listen"), "default");
}

TEST_F(ConfigTest, BackgroundThreadsReachTheEngineOptions) {
  const std::string file = File("data = \"d\"\nbackground-threads = 3\n");
  EXPECT_EQ(LoadConfig({.file = file}).value().config.engine.background_threads, 3U);
  EXPECT_EQ(LoadConfig({.environment = {{"FIRN_BACKGROUND_THREADS", "5"}}, .file = file})
                .value()
                .config.engine.background_threads,
            5U);
}

TEST_F(ConfigTest, TheEnvironmentMayNameTheFile) {
  const std::string file = File("data = \"of-file\"\n");
  EXPECT_EQ(LoadConfig({.environment = {{"FIRN_CONFIG", file}}}).value().config.data, "of-file");
}

TEST_F(ConfigTest, UnknownSettingSuggestsClosestName) {
  EXPECT_EQ(ErrorOf({.flags = {{"memmory", "1GiB"}}}),
            "flag --memmory: unknown setting 'memmory'; the closest match is 'memory'");
  EXPECT_EQ(ErrorOf({.environment = {{"FIRN_PEER_LISTN", "x"}}}),
            "environment: unknown variable FIRN_PEER_LISTN; the closest match is FIRN_PEER_LISTEN");
  const std::string file = File("lisen = \"127.0.0.1:1\"\n");
  EXPECT_EQ(ErrorOf({.file = file}),
            "file " + file + ": unknown setting 'lisen'; the closest match is 'listen'");
  EXPECT_EQ(ErrorOf({.environment = {{"FIRN_ENDPOINTS", "of the clients"},
                                     {"FIRN_CLIENT_TLS_CA", "of the clients"},
                                     {"FIRN_CLIENT_TOKEN", "of the clients"}}}),
            "");
}

TEST_F(ConfigTest, IgnoresKubernetesServiceVariables) {
  const LoadedConfig loaded =
      LoadConfig({.environment = {{"FIRN_SERVICE_HOST", "10.43.0.17"},
                                  {"FIRN_SERVICE_PORT", "7101"},
                                  {"FIRN_SERVICE_PORT_CLIENTS", "7101"},
                                  {"FIRN_PORT", "tcp://10.43.0.17:7101"},
                                  {"FIRN_PORT_7101_TCP", "tcp://10.43.0.17:7101"},
                                  {"FIRN_PORT_7101_TCP_PROTO", "tcp"},
                                  {"FIRN_PORT_7101_TCP_PORT", "7101"},
                                  {"FIRN_PORT_7101_TCP_ADDR", "10.43.0.17"},
                                  {"FIRN_LISTEN_SERVICE_HOST", "10.43.0.18"},
                                  {"FIRN_LISTEN_PORT", "tcp://10.43.0.18:7101"}}})
          .value();
  EXPECT_EQ(loaded.config.listen, "127.0.0.1:7101");
  EXPECT_TRUE(loaded.warnings.empty());
  const LoadedConfig meant = LoadConfig({.environment = {{"FIRN_PORT", "7102"}}}).value();
  ASSERT_EQ(meant.warnings.size(), 1U);
  EXPECT_NE(meant.warnings.front().find("FIRN_PORT=7102 is ignored"), std::string::npos);
}

TEST_F(ConfigTest, WarnsOfUnknownVariablesWithoutTheirValues) {
  for (const std::string other : {"FIRN_PYTHON", "FIRN_HOME", "FIRN_NODE", "FIRN_LEADER", "FIRN_",
                                  "FIRN_SERVICE", "FIRN_EXPORT", "FIRN_PORT_A_TCP"}) {
    EXPECT_EQ(LoadConfig({.environment = {{other, "secret"}}}).value().warnings,
              std::vector{other + " is ignored: it is not a setting"});
  }
}

TEST_F(ConfigTest, RejectsMisspelledVariables) {
  for (const char* typo : {"FIRN_MEMROY", "FIRN_DTAA", "FIRN_DAT", "FIRN_data", "FIRN_JOINTOKEN",
                           "FIRN_TLS_CERTIFCATES", "FIRN_CONFG"}) {
    EXPECT_NE(ErrorOf({.environment = {{typo, "x"}}}).find("closest match"), std::string::npos)
        << typo;
  }
}

TEST_F(ConfigTest, ReadsAFileAsWindowsSavesIt) {
  const std::string text = "data = \"a\"\r\nworkers = 3\r\n";
  std::string utf16 = "\xff\xfe";
  for (const char c : text) {
    utf16 += {c, '\0'};
  }
  for (const std::string& saved : {"\xef\xbb\xbf" + text, utf16}) {
    EXPECT_EQ(LoadConfig({.file = File(saved)}).value().config.data, "a");
  }
}

TEST_F(ConfigTest, JoinAcceptsAddressList) {
  EXPECT_EQ(LoadConfig({.flags = {{"join", "a:1,b:2"}}}).value().config.join, "a:1,b:2");
  EXPECT_NE(ErrorOf({.flags = {{"join", "a:1,b"}}}).find("'b' is not an address"),
            std::string::npos);
}

TEST_F(ConfigTest, SecretsComeFromTheEnvironmentOrAFileAndNotFromFlags) {
  EXPECT_EQ(LoadConfig({.environment = {{"FIRN_JOIN_TOKEN", "root.1"}}}).value().config.join_token,
            "root.1");
  EXPECT_EQ(LoadConfig({.file = File("join-token = \"root.2\"\n")}).value().config.join_token,
            "root.2");
  EXPECT_NE(ErrorOf({.flags = {{"join-token", "root.3"}}}).find("set FIRN_JOIN_TOKEN instead"),
            std::string::npos);
}

TEST_F(ConfigTest, InvalidFileReportsErrorLocation) {
  EXPECT_NE(ErrorOf({.file = File("data = \"a\"\nlisten = = 3\n")}).find("line 2"),
            std::string::npos);
  EXPECT_NE(ErrorOf({.file = File("[server]\ndata = \"a\"\n")}).find("server is neither"),
            std::string::npos);
  EXPECT_NE(ErrorOf({.file = File("memory = 1.5\n")}).find("memory is neither"), std::string::npos);
  EXPECT_NE(ErrorOf({.file = directory_ / "absent.toml"}).find("absent.toml"), std::string::npos);
}

TEST_F(ConfigTest, InvalidValueReportsExpectedFormat) {
  EXPECT_EQ(ErrorOf({.flags = {{"memory", "much"}}}),
            "flag --memory: memory: 'much' is not a size: use a byte count or a value like 16KiB, "
            "64MiB or 1GiB");
  EXPECT_NE(ErrorOf({.flags = {{"drain", "10"}}}).find("250ms"), std::string::npos);
  EXPECT_NE(ErrorOf({.flags = {{"listen", "7101"}}}).find("host:port"), std::string::npos);
  EXPECT_NE(ErrorOf({.flags = {{"listen", "h:70000"}}}).find("host:port"), std::string::npos);
  EXPECT_NE(ErrorOf({.flags = {{"compression", "gzip"}}}).find("none, lz4, zstd, dense"),
            std::string::npos);
  EXPECT_NE(ErrorOf({.flags = {{"learner", "maybe"}}}).find("true or false"), std::string::npos);
}

TEST_F(ConfigTest, RejectsInvalidEngineOptionsEarly) {
  EXPECT_EQ(ErrorOf({.flags = {{"level0-tables", "0"}}}),
            "level0-tables is 0, must be in the range 1 to 1000");
  EXPECT_EQ(ErrorOf({.flags = {{"background-threads", "1025"}}}),
            "background-threads is 1025, must be in the range 0 to 1024");
  EXPECT_NE(ErrorOf({.flags = {{"memtable", "1"}}}).find("memtable is 1"), std::string::npos);
}

TEST_F(ConfigTest, ExposedPortRequiresTlsOrInsecure) {
  const Assignments open = {{"listen", "0.0.0.0:7101"}, {"advertise", "db1:7101"}};
  EXPECT_NE(ErrorOf({.flags = open}).find("without TLS"), std::string::npos);
  Assignments insecure = open;
  insecure.emplace_back("insecure", "true");
  EXPECT_EQ(ErrorOf({.flags = insecure}), "");
  Assignments with_tls = open;
  with_tls.emplace_back("tls-certificate", "c.pem");
  EXPECT_NE(ErrorOf({.flags = with_tls}).find("tls-key"), std::string::npos);
  with_tls.emplace_back("tls-key", "c.key");
  EXPECT_EQ(ErrorOf({.flags = with_tls}), "");
  EXPECT_NE(ErrorOf({.flags = {{"peer-listen", "192.0.2.1:7201"}}}).find("peer-listen"),
            std::string::npos);
}

TEST_F(ConfigTest, ClientCaRequiresCertificatesUnlessASettingSaysOtherwise) {
  Assignments flags = {{"tls-client-ca", "ca.pem"}};
  EXPECT_EQ(ErrorOf({.flags = flags}), "tls-client-ca needs tls-certificate and tls-key");
  flags.insert(flags.end(), {{"tls-certificate", "c.pem"}, {"tls-key", "c.key"}});
  EXPECT_EQ(LoadConfig({.flags = flags}).value().config.client_certificates,
            net::ClientCertificates::kRequired);
  flags.emplace_back("tls-client-certificates", "ignored");
  EXPECT_EQ(LoadConfig({.flags = flags}).value().config.client_certificates,
            net::ClientCertificates::kIgnored);
}

TEST_F(ConfigTest, WarnsAboutEachExposedPort) {
  const Assignments open = {{"listen", "db1:7101"},
                            {"etcd-listen", "db1:2379"},
                            {"peer-listen", "db1:7201"},
                            {"http-listen", "db1:7301"},
                            {"insecure", "true"}};
  const std::vector<std::string> warnings = LoadConfig({.flags = open}).value().warnings;
  ASSERT_EQ(warnings.size(), 4U);
  EXPECT_TRUE(warnings[0].starts_with("listen db1:7101 can be reached from other machines"));
  EXPECT_TRUE(warnings[1].starts_with("etcd-listen db1:2379 "));
  EXPECT_NE(warnings[2].find("impersonate a member"), std::string::npos);
  EXPECT_NE(warnings[3].find("without authentication"), std::string::npos);
  EXPECT_TRUE(LoadConfig({}).value().warnings.empty());
}

TEST_F(ConfigTest, ExposedStatusPagesOnlyCauseWarning) {
  const LoadedConfig loaded = LoadConfig({.flags = {{"http-listen", "0.0.0.0:7301"}}}).value();
  ASSERT_EQ(loaded.warnings.size(), 1U);
  EXPECT_TRUE(loaded.warnings.front().starts_with("http-listen 0.0.0.0:7301 "));
}

TEST_F(ConfigTest, WildcardAddressRequiresAdvertise) {
  EXPECT_NE(
      ErrorOf({.flags = {{"listen", "0.0.0.0:7101"}, {"insecure", "true"}}}).find("set advertise"),
      std::string::npos);
}

TEST_F(ConfigTest, SmallMemoryShrinksDefaultsButNotExplicitValues) {
  const LoadedConfig loaded = LoadConfig({.flags = {{"memory", "32MiB"}}}).value();
  EXPECT_EQ(loaded.config.engine.memtable_bytes, std::size_t{8} << 20);
  EXPECT_LT(loaded.config.limits.value_bytes_max, std::size_t{8} << 20);
  EXPECT_EQ(OriginOf(loaded, "memtable"), "default, reduced to fit memory");
  EXPECT_NE(ErrorOf({.flags = {{"memory", "32MiB"}, {"value-max", "16MiB"}}}).find("value-max"),
            std::string::npos);
}

TEST_F(ConfigTest, ASmallMemoryLimitsTheOperationsOfAWriteUnlessTheyAreSet) {
  const Limits small = LoadConfig({.flags = {{"memory", "64MiB"}}}).value().config.limits;
  EXPECT_EQ(small.write_operations_max, 524'288U);
  EXPECT_EQ(small.batch_operations_max, 10'000U);
  const ConfigSources raised{.flags = {{"memory", "64MiB"}, {"batch-operations-max", "1000000"}}};
  EXPECT_EQ(LoadConfig(raised).value().config.limits.write_operations_max, 1'000'000U);
}

TEST_F(ConfigTest, OnlyAnExplicitOperationsLimitBindsWrites) {
  const Limits unset = LoadConfig({}).value().config.limits;
  EXPECT_EQ(unset.write_operations_max, 0U);
  EXPECT_EQ(unset.batch_operations_max, 10'000U);
  for (const ConfigSources& sources :
       {ConfigSources{.flags = {{"batch-operations-max", "10000"}}},
        ConfigSources{.environment = {{"FIRN_BATCH_OPERATIONS_MAX", "10000"}}},
        ConfigSources{.file = File("batch-operations-max = 10000\n")}}) {
    EXPECT_EQ(LoadConfig(sources).value().config.limits.write_operations_max, 10'000U);
  }
  const Limits most =
      LoadConfig({.flags = {{"batch-operations-max", "2097152"}}}).value().config.limits;
  EXPECT_EQ(most.write_operations_max, 2'097'152U);
  EXPECT_EQ(most.batch_operations_max, 59'000U);
  for (const char* invalid : {"0", "2097153"}) {
    EXPECT_NE(ErrorOf({.flags = {{"batch-operations-max", invalid}}}).find("between 1 and 2097152"),
              std::string::npos);
  }
}

TEST_F(ConfigTest, DefaultsShrinkToAContainersLimit) {
  constexpr std::size_t kMiB = std::size_t{1} << 20;
  const Config small = LoadConfig({.memory_limit = 200 * kMiB}).value().config;
  EXPECT_EQ(small.engine.memory_budget_bytes, 50 * kMiB);
  EXPECT_EQ(small.limits.request_memory_bytes, 50 * kMiB);
  EXPECT_LE(small.engine.memtable_bytes, 50 * kMiB / 4);
  EXPECT_EQ(ErrorOf({.memory_limit = kMiB}), "");
  EXPECT_EQ(OriginOf(LoadConfig({.memory_limit = 8192 * kMiB}).value(), "memory"), "default");
  const LoadedConfig set =
      LoadConfig({.flags = {{"memory", "1GiB"}}, .memory_limit = 1024 * kMiB}).value();
  EXPECT_EQ(set.config.engine.memory_budget_bytes, 1024 * kMiB);
  ASSERT_EQ(set.warnings.size(), 1U);
  EXPECT_TRUE(set.warnings.front().starts_with("memory 1GiB is too large"));
}

TEST_F(ConfigTest, AnEtcdRequestLimitIsLoweredToWhatCanBeStored) {
  for (const auto& [memory, bytes] : {std::pair{"256MiB", 65'024U << 10}, {"4GiB", 64U << 20}}) {
    const LoadedConfig loaded =
        LoadConfig({.flags = {{"etcd-request-max", "100MiB"}, {"memory", memory}}}).value();
    EXPECT_EQ(loaded.config.limits.etcd_request_bytes_max, bytes);
    EXPECT_EQ(loaded.warnings.size(), 1U);
  }
}

TEST(EditDistance, CountsSingleLetterChanges) {
  EXPECT_EQ(EditDistance("", "abc"), 3U);
  EXPECT_EQ(EditDistance("listen", "lisen"), 1U);
  EXPECT_EQ(EditDistance("abc", "abc"), 0U);
  EXPECT_EQ(EditDistance("kitten", "sitting"), 3U);
}

}  // namespace

}  // namespace firn::server::config_loader_test
