// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <ctime>
#include <latch>

#include "archive/s3/bucket_testing.h"
#include "archive/s3/command_output.h"
#include "archive/s3/credential_cache.h"
#include "base/text/timestamp.h"

namespace firn::s3::credentials_test {

using namespace std::chrono_literals;
using enum ErrorCode;

class BucketCredentials : public BucketTest {
 protected:
  BucketCredentials() { options_ = {.endpoint = options_.endpoint}; }

  static std::string Keys(const std::string& key) {
    return "aws_access_key_id = " + key + "\naws_secret_access_key = secret-" + key + "\n";
  }
  std::string InOneHour() const {
    const std::time_t time = (scheduler_->clock().UnixNow() + 1h) / 1s;
    std::tm fields{};
    std::string text(32, '\0');
    text.resize(std::strftime(text.data(), text.size(), "%FT%T.5Z", ::gmtime_r(&time, &fields)));
    return text;
  }
  // Returns the key that signs a request.
  std::string KeyOf(ObjectStore& store) {
    bucket_.Then({204});
    store.Delete("a").value();
    const std::string header = bucket_.TakeRequests().back().Header("authorization");
    const std::size_t start = header.find('=') + 1;
    return header.substr(start, header.find('/') - start);
  }
  void SetProcessOutput(const std::string& key) const {
    Write(".aws/config", "[default]\ncredential_process = /bin/cat \"$HOME/the output\"\n");
    Write("the output",
          R"({"Version": 1, "AccessKeyId": ")" + key + R"(", "SecretAccessKey": "secret-)" + key +
              R"(", "SessionToken": "to/ken=", "Expiration": ")" + InOneHour() + "\"}");
  }
};

TEST_F(BucketCredentials, ComeFromTheFirstSourceThatIsConfigured) {
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "no credentials: set AWS_ACCESS_KEY_ID"));
  Write(".aws/config", "[default]\n" + Keys("CONFIG") + "[profile dev]\n" + Keys("DEV"));
  EXPECT_EQ(KeyOf(*Open()), "CONFIG");
  Write(".aws/credentials", "[default]\n" + Keys("FILE"));
  EXPECT_EQ(KeyOf(*Open()), "FILE");
  environment_["AWS_SHARED_CREDENTIALS_FILE"] = Write("other", "[default]\n" + Keys("OTHER"));
  EXPECT_EQ(KeyOf(*Open()), "OTHER");
  environment_["AWS_PROFILE"] = "dev";
  EXPECT_EQ(KeyOf(*Open()), "DEV");
  environment_["AWS_ACCESS_KEY_ID"] = "VARIABLE\n";
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "expected both"));
  environment_["AWS_SECRET_ACCESS_KEY"] = "secret";
  EXPECT_EQ(KeyOf(*Open()), "VARIABLE");
  EXPECT_EQ(KeyOf(*Open("s3://bucket?profile=dev")), "DEV");
  EXPECT_TRUE(FailsWith(TryOpen("s3://bucket?profile=x"), kInvalidArgument, "no profile \"x\" in"));
  options_ = bucket_.Options();
  EXPECT_EQ(KeyOf(*Open()), "KEY");
}

TEST_F(BucketCredentials, AreNotTakenFromAProfileThatAssumesARole) {
  Write(".aws/config", "[default]\nrole_arn = arn\nsource_profile = default\n" + Keys("KEY"));
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "aws configure export-credentials"));
}

TEST_F(BucketCredentials, OfAProcessRankBetweenTheKeysOfTheTwoFiles) {
  SetProcessOutput("PROCESS");
  std::ofstream(home_ / ".aws/config", std::ios::app) << Keys("CONFIG");
  EXPECT_EQ(KeyOf(*Open()), "PROCESS");
  Write(".aws/credentials", "[default]\n" + Keys("FILE"));
  EXPECT_EQ(KeyOf(*Open()), "FILE");
}

TEST_F(BucketCredentials, ThatALoginToolAddsToAnSsoProfileAreUsed) {
  Write(".aws/config", "[default]\nsso_session = s\nsso_role_name = r\n");
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "uses SSO"));
  Write(".aws/credentials", "[default]\n" + Keys("FILE"));
  EXPECT_EQ(KeyOf(*Open()), "FILE");
}

TEST_F(BucketCredentials, AreReadAgainWhenTheServerRefusesThem) {
  Write(".aws/credentials", "[default]\n" + Keys("KEY"));
  const auto store = Open();
  store->Delete("a").value();
  scheduler_->Advance(1s);
  bucket_.SetKey("NEW");
  Write(".aws/credentials", "[default]\n" + Keys("NEW"));
  EXPECT_EQ(FailureOf(store->Delete("a")), std::nullopt);
  Write(".aws/credentials", "[default]\n" + Keys("NEWER"));
  scheduler_->Advance(5min);
  EXPECT_EQ(KeyOf(*store), "NEWER");
}

TEST_F(BucketCredentials, OfAProcessAreRenewedBeforeTheyExpire) {
  SetProcessOutput("FIRST");
  bucket_.SetKey("FIRST", "to/ken=");
  const auto store = Open();
  store->Delete("a").value();
  scheduler_->Advance(54min);
  SetProcessOutput("SECOND");
  EXPECT_EQ(KeyOf(*store), "FIRST");
  scheduler_->Advance(2min);
  EXPECT_EQ(KeyOf(*store), "SECOND");

  std::filesystem::remove(home_ / "the output");
  scheduler_->Advance(57min);
  EXPECT_EQ(KeyOf(*store), "SECOND");
  scheduler_->Advance(1min);
  EXPECT_TRUE(FailsWith(store->Delete("a"), kIo,
                        "credential_process of profile \"default\": exited with status 1"));
  SetProcessOutput("THIRD");
  EXPECT_EQ(KeyOf(*store), "THIRD");
}

TEST_F(BucketCredentials, OfAWebIdentityAreRenewedWithTheCurrentToken) {
  Mutex mutex;
  std::vector<std::string> forms;
  MockReply reply;
  const MockHttpServer sts([&](const MockRequest& request) {
    MutexLock lock(mutex);
    forms.push_back(request.body);
    return reply;
  });
  const auto grant = [&](const std::string& key) {
    MutexLock lock(mutex);
    reply.body = "<Response><Result><Credentials><AccessKeyId>" + key +
                 "</AccessKeyId><SecretAccessKey>secret-" + key +
                 "</SecretAccessKey><SessionToken>session</SessionToken><Expiration>" +
                 InOneHour() + "</Expiration></Credentials></Result></Response>";
    bucket_.SetKey(key, "session");
  };
  environment_["AWS_WEB_IDENTITY_TOKEN_FILE"] = Write("token", "one\n");
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "set AWS_ROLE_ARN"));
  environment_["AWS_ROLE_ARN"] = "arn:aws:iam::1:role/r";
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "set AWS_ENDPOINT_URL_STS"));
  environment_["AWS_ENDPOINT_URL_STS"] = sts.Url();
  const auto store = Open();
  grant("FIRST");
  store->Delete("a").value();
  store->Delete("a").value();
  scheduler_->Advance(1h);
  Write("token", "two");
  grant("SECOND");
  store->Delete("a").value();
  const std::string form =
      "Action=AssumeRoleWithWebIdentity&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fr&"
      "RoleSessionName=firn&Version=2011-06-15&WebIdentityToken=";
  {
    MutexLock lock(mutex);
    EXPECT_EQ(forms, (std::vector{form + "one", form + "two"}));
    reply = S3Error(400, "InvalidIdentityToken", "bad token two");
  }
  EXPECT_TRUE(FailsWith(Open()->Delete("a"), kInvalidArgument, "bad token [redacted]"));
}

TEST_F(BucketCredentials, NeverAppearInErrors) {
  const auto check = [](const auto& result) {
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().context.find("HIDDEN"), std::string::npos) << result.error().context;
  };
  for (const char* url : {"s3://key:HIDDEN@bucket", "s3://key:HIDDEN/x@bucket", "s3://b?HIDDEN",
                          "s3://b?secret=HIDDEN", "s3://b?endpoint=http://key:HIDDEN@127.0.0.1",
                          "https://key:HIDDEN@127.0.0.1/b"}) {
    check(TryOpen(url));
  }
  Write(".aws/credentials", "[default]\naws_secret_access_key HIDDEN\n");
  check(TryOpen());
  Write(".aws/credentials", "[default]\ncredential_process = echo HIDDEN; echo HIDDEN >&2\n");
  check(Open()->Delete("a"));
  Write(".aws/credentials", "[default]\n" + Keys("HIDDEN1") + "aws_session_token = " +
                                std::string(250, 'x') + "HIDDEN" + std::string(250, 'x'));
  check(Open()->Delete("a"));
  environment_["http_proxy"] = "http://user:HIDDEN@127.0.0.1:no-port";
  check(Open()->Delete("a"));
  environment_["AWS_ACCESS_KEY_ID"] = "HIDDEN\r\nx-header: 1";
  environment_["AWS_SECRET_ACCESS_KEY"] = "HIDDEN";
  check(TryOpen());
}

TEST_F(BucketCredentials, ComeFromTheContainerEndpointAndAreRenewedWithItsCurrentToken) {
  std::atomic<int> status = 200;
  const MockHttpServer agent([&](const MockRequest& request) {
    EXPECT_EQ(request.method + " " + request.target, "GET /v1/HIDDEN");
    const std::string key = request.Header("authorization");
    return MockReply{status, R"({"Token": "session", "AccessKeyId": ")" + key +
                                 R"(", "SecretAccessKey": "secret-)" + key +
                                 R"(", "Expiration": ")" + InOneHour() + "\"}"};
  });
  const MockHttpServer proxy([](const MockRequest&) { return MockReply{502}; });
  environment_["http_proxy"] = proxy.Url();
  environment_["no_proxy"] = "127.0.0.1";
  environment_["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = agent.Url("localhost") + "/v1/HIDDEN";
  environment_["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "FIXED";
  EXPECT_EQ(KeyOf(*Open()), "FIXED");
  environment_["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = Write("token", "FIRST\n");
  const auto store = Open();
  bucket_.SetKey("FIRST", "session");
  PutBytes(*store, "a", "signed").value();
  Write("token", "SECOND");
  EXPECT_EQ(KeyOf(*store), "FIRST");
  scheduler_->Pause(56min);
  EXPECT_EQ(KeyOf(*store), "SECOND");
  EXPECT_EQ(proxy.connections(), 0);

  Write("token", "HIDDEN");
  for (const auto& [answer, code] : {std::pair(503, kIo), std::pair(403, kInvalidArgument)}) {
    status = answer;
    const Result<void> failed = Open()->Delete("a");
    ASSERT_TRUE(FailsWith(failed, code, "the container endpoint at localhost"));
    EXPECT_EQ(failed.error().context.find("HIDDEN"), std::string::npos);
  }
  Write("token", "two\nlines");
  EXPECT_TRUE(FailsWith(Open()->Delete("a"), kInvalidArgument, "control character"));
  Write(".aws/credentials", "[default]\n" + Keys("FILE"));
  EXPECT_EQ(KeyOf(*Open()), "FILE");
}

TEST(CredentialCache, AsksItsSourceOnceForConcurrentCallers) {
  const ManualClock clock;
  std::atomic<int> calls = 0;
  std::latch started(8);
  CredentialCache cache(
      [&] {
        ++calls;
        started.wait();
        return Credentials{"key", "secret"};
      },
      clock);
  RunInThreads(8, [&](int) {
    started.count_down();
    EXPECT_EQ(cache.Get().value().access_key_id, "key");
  });
  EXPECT_EQ(calls, 1);
}

TEST(CommandOutput, EndsACommandThatHangsOrNeverStopsPrinting) {
  EXPECT_EQ(CommandOutput("echo $A", {{"A", "b"}}, 1min).value(), "b\n");
  EXPECT_TRUE(FailsWith(CommandOutput("kill -STOP $$", {}, 20ms), kIo, "timed out"));
  EXPECT_TRUE(FailsWith(CommandOutput("/usr/bin/yes", {}, 1min), kIo, "more than 64 KiB"));
}

TEST(CommandOutput, GivesTheReasonOfAFailureWithoutSecrets) {
  const auto failure = [](const std::string& command) {
    return CommandOutput("(" + command + ") >&2; exit 3", {}, 1min).error().context;
  };
  EXPECT_EQ(failure("true"), "exited with status 3");
  EXPECT_EQ(failure("printf '%200000s\\n' noise; echo log in again; echo"),
            "exited with status 3: log in again");
  EXPECT_EQ(failure("echo id=HIDDEN0123456789 has expired, SecretAccessKey: HIDDEN"),
            "exited with status 3: id=[redacted] has expired, Secret");
}

TEST(Timestamp, IsReadInEachFormThatSourcesWrite) {
  for (const char* text : {"2030-01-01T00:00:00Z", "2030-01-01T00:00:00.999Z",
                           "2030-01-01T01:30:00+01:30", "2029-12-31T19:00:00.1-0500"}) {
    EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(text::ParseTimestamp(text).value()),
              1'893'456'000s)
        << text;
  }
  for (const char* text : {"", "2030-01-01", "2030-01-01T00:00:00", "2030-01-01T00:00:00+ab:cd"}) {
    EXPECT_EQ(text::ParseTimestamp(text), std::nullopt) << text;
  }
}

}  // namespace firn::s3::credentials_test
