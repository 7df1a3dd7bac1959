// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/bucket_store.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <latch>

#include "archive/s3/answers.h"
#include "archive/s3/bucket_client.h"
#include "archive/s3/bucket_testing.h"
#include "archive/s3/upload.h"
#include "env/text_file.h"
#include "env/thread_scheduler.h"

namespace firn::s3::bucket_store_test {

using namespace std::chrono_literals;
using enum ErrorCode;
using enum MockReply::Delivery;
using Objects = std::map<std::string, std::string>;
using Bucket = BucketTest;
constexpr ObjectStore::Overwrite kIfAbsent = ObjectStore::Overwrite::kNo;

// The example "GET Object" in S3's reference for Signature Version 4.
TEST(MockS3, SignsAsTheReferenceDoes) {
  const MockRequest request{
      "GET",
      "/test.txt",
      {{"authorization",
        "AWS4-HMAC-SHA256 Credential=EXAMPLE/20130524/us-east-1/s3/aws4_request,"
        "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,Signature="},
       {"host", "examplebucket.s3.amazonaws.com"},
       {"range", "bytes=0-9"},
       {"x-amz-content-sha256", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"},
       {"x-amz-date", "20130524T000000Z"}}};
  EXPECT_EQ(ExpectedSignature(request, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"),
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
}

TEST_F(Bucket, MakesOneRequestForEachCallOverOneConnection) {
  const auto store = Open();
  PutBytes(*store, "a", "123456789").value();
  EXPECT_EQ(store->Get("a", 2, 3).value(), "345");
  store->List("", "0", 5).value();
  store->Delete("a").value();
  const std::vector<MockRequest> requests = bucket_.TakeRequests();
  ASSERT_EQ(requests.size(), 4);
  EXPECT_EQ(requests[0].target, "/bucket/p/a");
  EXPECT_EQ(requests[0].Header("x-amz-checksum-crc32c"), "4waSgw==");
  EXPECT_EQ(requests[0].Header("x-amz-sdk-checksum-algorithm"), "CRC32C");
  EXPECT_EQ(requests[0].Header("expect"), "") << "it costs a round trip";
  EXPECT_EQ(requests[1].Header("range"), "bytes=2-4");
  EXPECT_EQ(requests[2].target,
            "/bucket/?encoding-type=url&list-type=2&max-keys=5&prefix=p%2F&start-after=p%2F0");
  EXPECT_EQ(bucket_.server().connections(), 1);
}

TEST_F(Bucket, KeepsTheConnectionsOfConcurrentCallers) {
  constexpr int kCallers = 64;
  const auto store = OpenBucketStore({"bucket"}, options_, {}, MakeThreadScheduler(1)).value();
  bucket_.SetObject("a", "bytes");
  for (int round = 0; round < 2; ++round) {
    const auto all_arrived = std::make_shared<std::latch>(kCallers);
    for (int caller = 0; caller < kCallers; ++caller) {
      bucket_.Then([all_arrived](const std::function<MockReply()>& serve) {
        all_arrived->arrive_and_wait();
        return serve();
      });
    }
    RunInThreads(kCallers, [&](int) { EXPECT_EQ(GetAll(*store, "a").value(), "bytes"); });
    EXPECT_EQ(bucket_.server().connections(), kCallers);
  }
}

TEST_F(Bucket, AddressesAVirtualHost) {
  // libcurl resolves every name below localhost to loopback by itself.
  const auto store =
      Open("s3://bucket?addressing=virtual&endpoint=" + bucket_.server().Url("localhost"));
  PutBytes(*store, "a", "bytes").value();
  EXPECT_EQ(ListAll(*store, "").value().size(), 1);
  const MockRequest put = bucket_.TakeRequests().at(0);
  EXPECT_EQ(put.target, "/a");
  EXPECT_TRUE(put.Header("host").starts_with("bucket.localhost:"));
}

TEST_F(Bucket, ListsAcrossPagesAndSkipsForeignKeys) {
  for (const char* key : {"o", "p/", "p/1", "p/2", "p/2 copy", "p/3/", "p/4", "p/5", "p2/6"}) {
    bucket_.SetObject(key, "");
  }
  bucket_.SetPageSize(2);
  bucket_.Then({200,
                "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>"
                "a+b/c= &amp;</NextContinuationToken></ListBucketResult>"});
  EXPECT_EQ(NamesOf(Open()->List("", "", 3).value()), (std::vector<std::string>{"1", "2", "4"}));
}

TEST_F(Bucket, AvoidsATokenWithAPlusSignWhichSomeLibcurlsSignWrongly) {
  bucket_.SetObject("p/1", "");
  bucket_.SetObject("p/2", "");
  bucket_.Then({200,
                "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>a+b"
                "</NextContinuationToken><Contents><Key>p/1</Key><Size>0</Size><LastModified>"
                "2026-01-02T03:04:05.000Z</LastModified></Contents></ListBucketResult>"});
  EXPECT_EQ(NamesOf(Open()->List("", "", 3).value()), (std::vector<std::string>{"1", "2"}));
  EXPECT_TRUE(bucket_.TakeRequests().back().target.ends_with("&start-after=p%2F1"));
}

TEST_F(Bucket, RefusesAListingThatIsIncompleteOrEndless) {
  options_.max_attempts = 1;
  const std::string start = "<ListBucketResult><IsTruncated>true</IsTruncated>";
  for (const std::string& body :
       {std::string("<html/>"), start, start + "</ListBucketResult>",
        std::string("<!DOCTYPE a [<!ENTITY b 'c'>]><ListBucketResult/>")}) {
    bucket_.Then({200, body});
    EXPECT_TRUE(FailsWith(ListAll(*Open(), ""), kIo, "unexpected answer")) << body;
  }
  bucket_.Then({200, start + "<NextContinuationToken>t</NextContinuationToken></ListBucketResult>"},
               2);
  EXPECT_TRUE(FailsWith(ListAll(*Open(), ""), kIo, "unexpected answer"));
}

TEST_F(Bucket, TellsTheTimeOfItsServer) {
  const auto store = Open();
  EXPECT_EQ(store->ServerTime(), std::nullopt);
  bucket_.Then({200, "bytes", {{"Date", "Fri, 24 May 2013 00:00:00 GMT"}}});
  GetAll(*store, "a").value();
  scheduler_->Advance(5s);
  EXPECT_EQ(store->ServerTime(), 1'369'353'605s);
}

TEST_F(Bucket, BacksOffAndGivesUp) {
  const auto store = Open();
  bucket_.Then(S3Error(503, "SlowDown"), 5);
  PutBytes(*store, "a", "bytes").value();
  EXPECT_GE(scheduler_->clock().Now(), 1550ms);
  EXPECT_LE(scheduler_->clock().Now(), 3100ms);
  bucket_.Then(S3Error(503, "SlowDown", "Reduce your request rate."), 6);
  EXPECT_EQ(GetAll(*store, "a").error(),
            (Error{kIo, "get s3://bucket/p/a at " + options_.endpoint +
                            ": HTTP 503 SlowDown: Reduce your request rate. (after 6 attempts)"}));
  EXPECT_EQ(bucket_.TakeRequests().size(), 12);
}

TEST_F(Bucket, StopsRetryingAfterTheTimeout) {
  options_.max_attempts = 1000;
  bucket_.Then(S3Error(500, "InternalError"), 1000);
  EXPECT_EQ(FailureOf(GetAll(*Open(), "a")), kIo);
  EXPECT_LE(scheduler_->clock().Now(), 20s + 6400ms);
}

TEST_F(Bucket, RetriesWhatIsTransient) {
  const auto store = Open();
  for (const MockReply& reply :
       {S3Error(409, "ConditionalRequestConflict"), S3Error(400, "RequestTimeout"),
        S3Error(400, "ThrottlingException"), S3Error(400, "KMS.ThrottlingException"),
        S3Error(400, "BadDigest"), S3Error(429, "TooManyRequests"), S3Error(200, "InternalError"),
        MockReply{502, "<html>Bad Gateway"}, MockReply{404, "no backend"},
        MockReply{200, "<html>Welcome</html>"}, MockReply{.delivery = kLost}}) {
    bucket_.Then(reply);
    EXPECT_EQ(FailureOf(PutBytes(*store, "a", "bytes", kIfAbsent)), std::nullopt) << reply.body;
    EXPECT_EQ(bucket_.TakeRequests().size(), 2) << reply.body;
    EXPECT_EQ(bucket_.objects(), (Objects{{"p/a", "bytes"}}));
    store->Delete("a").value();
    bucket_.TakeRequests();
  }
}

TEST_F(Bucket, ReportsAtOnceWhatARetryCannotChange) {
  EXPECT_TRUE(FailsWith(GetAll(*Open("s3://other"), "a"), kInvalidArgument, "create the bucket"));
  EXPECT_TRUE(FailsWith(GetAll(*Open("s3://bucket?anonymous=true"), "a"), kInvalidArgument,
                        "AccessDenied: Access Denied; check the credentials"));
  bucket_.Then(S3Error(507, "XMinioStorageFull"));
  EXPECT_TRUE(FailsWith(PutBytes(*Open(), "a", ""), kNoSpace, "StorageFull"));
  bucket_.Then(S3Error(501, "NotImplemented", "Header 'x-amz-checksum-crc32c' not implemented"));
  EXPECT_TRUE(FailsWith(PutBytes(*Open(), "a", ""), kInvalidArgument, "=when_required"));
  options_.secret_access_key = "wrong";
  EXPECT_TRUE(FailsWith(Open()->Delete("a"), kInvalidArgument, "SignatureDoesNotMatch"));
  EXPECT_EQ(bucket_.TakeRequests().size(), 5);
}

TEST_F(Bucket, BelievesOnlyS3ThatAnObjectIsMissing) {
  bucket_.Then({404, "default backend"}, 6);
  EXPECT_TRUE(FailsWith(GetAll(*Open(), "a"), kIo, "check that the endpoint is an S3 server"));
}

TEST_F(Bucket, TakesAFolderOfSeaweedFsForNoObject) {
  bucket_.Then({200, "", {{"ETag", R"("")"}}});
  EXPECT_EQ(FailureOf(GetAll(*Open(), "a")), kNotFound);
}

TEST_F(Bucket, FindsItsOwnObjectAfterALostAnswer) {
  bucket_.ThenApplyAnd(kLost);
  EXPECT_EQ(FailureOf(PutBytes(*Open(), "a", "bytes", kIfAbsent)), kAlreadyExists);
  EXPECT_EQ(bucket_.objects(), (Objects{{"p/a", "bytes"}}));
}

TEST_F(Bucket, TimesOutOnASilentServer) {
  options_.timeout = 500ms;
  options_.max_attempts = 1;
  bucket_.ThenApplyAnd(kSilent);
  EXPECT_EQ(FailureOf(PutBytes(*Open(), "a", "bytes")), kIo);
}

TEST_F(Bucket, AwaitsTheAnswerToALargePutBeyondTheTimeoutUntilItsOwnerGivesUp) {
  EXPECT_EQ(AnswerTimeouts(1000, 2), 1U);
  EXPECT_EQ(AnswerTimeouts(1 << 20, 1), 3U);
  EXPECT_EQ(AnswerTimeouts(1 << 30, 2), 12U);
  options_.timeout = 1s;
  options_.max_attempts = 1;
  const auto read = [](std::uint64_t, std::span<char> out) {
    std::ranges::fill(out, 'x');
    return out.empty() ? Error{kClosed, "given up"} : Result<void>();
  };
  const auto put = [&] {
    bucket_.Then({.delivery = kSilent});
    return Open()->Put("a", {1 << 20, read}, kIfAbsent).error();
  };
  Error error = put();
  for (int retry = 0; retry < 5 && error.code == kIo;
       ++retry) {  // A busy machine may stall the body.
    error = put();
  }
  EXPECT_EQ(error.context, "given up");

  HttpClient http({.timeout = 1s});
  const MockHttpServer silent([](const MockRequest&) { return MockReply{.delivery = kSilent}; });
  const ObjectContent body = ContentOf("");
  EXPECT_TRUE(FailsWith(
      http.Send({.method = "PUT", .url = silent.Url(), .body = &body, .answer_timeouts = 2}), kIo,
      "stalled for 2000 ms"));
}

TEST_F(Bucket, AShutdownCutsASilentRequestShortAndDoesNotRetryIt) {
  std::atomic<int> requests = 0;
  const MockHttpServer silent([&requests](const MockRequest&) {
    ++requests;
    return MockReply{.delivery = kSilent};
  });
  options_.endpoint = silent.Url();
  Settings settings = ResolveSettings({"bucket"}, options_, environment_).value();
  settings.http.is_stopping = [&requests] { return requests > 0; };
  BucketClient client(std::move(settings), MakeThreadScheduler(1));
  EXPECT_TRUE(FailsWith(client.Send({.key = "a"}), kIo, "stalled for 2000 ms"));
  EXPECT_EQ(requests, 1);
}

TEST_F(Bucket, ListsBesideKeysThatXmlCannotHold) {
  bucket_.SetObject("a b+%41/1", "");
  bucket_.SetObject("a b+%41/notes\x01.txt", "");
  const auto store = Open("s3://bucket/a b+%41");
  EXPECT_EQ(NamesOf(ListAll(*store, "").value()), std::vector<std::string>{"1"});
  bucket_.Then({200,
                "<ListBucketResult><Contents><Key>a b+%41/2</Key><Size>0</Size></Contents>"
                "</ListBucketResult>"});
  EXPECT_EQ(NamesOf(ListAll(*store, "").value()), std::vector<std::string>{"2"});
}

TEST_F(Bucket, MarksTablesThatMayBeOffline) {
  const auto listed_bytes = [this](const std::string& prefix, const std::string& storage_class) {
    bucket_.Then(
        {200, "<ListBucketResult><Contents><Key>p/tables/1</Key><Size>7</Size><StorageClass>" +
                  storage_class + "</StorageClass></Contents></ListBucketResult>"});
    return ListAll(*Open(), prefix).value().at(0).bytes;
  };
  EXPECT_EQ(listed_bytes("tables/", "GLACIER"), 0U);
  EXPECT_EQ(listed_bytes("tables/", "DEEP_ARCHIVE"), 0U);
  EXPECT_EQ(listed_bytes("tables/", "GLACIER_IR"), 7U);
  EXPECT_EQ(listed_bytes("", "GLACIER"), 7U);
}

TEST_F(Bucket, ExplainsAnObjectInGlacier) {
  bucket_.Then(S3Error(403, "InvalidObjectState"));
  EXPECT_TRUE(FailsWith(GetAll(*Open(), "a"), kInvalidArgument, "lifecycle rule"));
}

TEST_F(Bucket, NamesTheOwnerAlwaysAndTheServersEncryptionOnCreation) {
  options_.part_bytes = 5 << 20;
  const auto store = Open("s3://bucket/p?owner=111122223333&sse=AES256");
  PutBytes(*store, "small", "bytes").value();
  PutBytes(*store, "large", std::string(options_.part_bytes + 1, 'x')).value();
  GetAll(*store, "small").value();
  std::vector<std::string> sent;
  for (const MockRequest& request : bucket_.TakeRequests()) {
    EXPECT_EQ(request.Header("x-amz-expected-bucket-owner"), "111122223333");
    sent.push_back(request.Header("x-amz-server-side-encryption"));
  }
  EXPECT_EQ(sent, (std::vector<std::string>{"AES256", "AES256", "", "", "", ""}));
  for (const std::string query : {"owner=1%0A2", "sse=yes", "sse=AES256&sse-kms-key-id=k"}) {
    EXPECT_TRUE(FailsWith(TryOpen("s3://bucket?" + query), kInvalidArgument, "invalid parameter"));
  }
}

TEST_F(Bucket, NamesAKmsKeyOnlyIfLibcurlCanSignIt) {
  const auto store = TryOpen("s3://bucket/p?sse-kms-key-id=alias/firn");
  if (!CanSignPrefixedHeaders()) {
    EXPECT_TRUE(FailsWith(store, kInvalidArgument, "needs libcurl 8.10"));
    return;
  }
  PutBytes(**store, "a", "bytes").value();
  const MockRequest put = bucket_.TakeRequests().back();
  EXPECT_EQ(put.Header("x-amz-server-side-encryption"), "aws:kms");
  EXPECT_EQ(put.Header("x-amz-server-side-encryption-aws-kms-key-id"), "alias/firn");
}

TEST_F(Bucket, ReturnsOnlyTheRangeThatWasAsked) {
  const auto store = Open();
  bucket_.SetObject("p/a", "0123456789");
  bucket_.ThenApplyAnd(kCutShort);
  bucket_.Then({206, "012", {{"Content-Range", "bytes 0-2/10"}}});
  bucket_.Then({206, "23", {{"Content-Range", "bytes 2-3/10"}}});
  bucket_.Then({204});
  bucket_.Then({200, "0123456789"});
  EXPECT_EQ(store->Get("a", 2, 3).value(), "234");
  EXPECT_EQ(bucket_.TakeRequests().size(), 5);

  HttpResponse without_length{.status = 200, .body = "01234"};
  EXPECT_EQ(TakeRange(without_length, 0, 10), std::nullopt);
  const std::string document = S3Error(200, "InternalError").body;
  PutBytes(*store, "b", document).value();
  EXPECT_EQ(GetAll(*store, "b").value(), document);
}

TEST_F(Bucket, NeverStoresBytesThatChangedOnTheWay) {
  int reads = 0;
  const auto read = [&](std::uint64_t, std::span<char> out) {
    out[0] = ++reads == 2 ? 'x' : 'a';
    return Result<void>();
  };
  Open()->Put("a", {1, read}, kIfAbsent).value();
  EXPECT_EQ(bucket_.objects(), (Objects{{"p/a", "a"}}));
}

TEST_F(Bucket, LearnsItsRegionButFollowsNoRedirect) {
  const MockS3 elsewhere;
  const auto store = Open();
  bucket_.SetRegion("eu-west-1");
  PutBytes(*store, "a", "bytes").value();
  bucket_.SetRegion("eu-west-2");
  MockReply redirect = S3Error(301, "PermanentRedirect");
  redirect.headers = {{"x-amz-bucket-region", "eu-west-2"}, {"Location", elsewhere.server().Url()}};
  bucket_.Then(redirect);
  EXPECT_EQ(GetAll(*store, "a").value(), "bytes");
  EXPECT_EQ(GetAll(*store, "a").value(), "bytes");
  EXPECT_EQ(bucket_.TakeRequests().size(), 5);

  for (const char* region : {"eu-west-2", "x.example/"}) {
    redirect.headers["x-amz-bucket-region"] = region;
    bucket_.Then(redirect);
    EXPECT_TRUE(FailsWith(GetAll(*store, "a"), kInvalidArgument, "redirects are not followed"));
  }
  EXPECT_EQ(elsewhere.server().connections(), 0);
}

TEST_F(Bucket, TrustsOnlyTheConfiguredCertificate) {
  const MockS3 secure(home_ / "ca.pem");
  const MockS3 other(home_ / "other.pem");
  options_.endpoint = secure.server().Url("localhost");
  environment_["AWS_CA_BUNDLE"] = home_ / "other.pem";
  EXPECT_TRUE(FailsWith(PutBytes(*Open(), "a", ""), kInvalidArgument, "AWS_CA_BUNDLE"));
  environment_["AWS_CA_BUNDLE"] = home_ / "ca.pem";
  EXPECT_EQ(FailureOf(PutBytes(*Open(), "a", "")), std::nullopt);
  options_.endpoint = secure.server().Url("127.0.0.1");
  EXPECT_TRUE(FailsWith(PutBytes(*Open(), "a", ""), kInvalidArgument, "host name"));
}

TEST_F(Bucket, ReadsARenewedBundleInUtf16) {
  const MockS3 secure(home_ / "ca.pem");
  const MockS3 other(home_ / "bundle.pem");
  options_.endpoint = secure.server().Url("localhost");
  environment_["AWS_CA_BUNDLE"] = home_ / "bundle.pem";
  const auto store = Open();
  EXPECT_TRUE(FailsWith(PutBytes(*store, "a", ""), kInvalidArgument, "AWS_CA_BUNDLE"));
  const std::string pem = ReadTextFile(home_ / "ca.pem").value();
  std::string saved = "\xff\xfe";
  for (const char c : pem) {
    saved += {c, '\0'};
  }
  Write("bundle.pem", saved);
  EXPECT_EQ(FailureOf(PutBytes(*store, "a", "")), std::nullopt);
}

TEST_F(Bucket, UsesTheConfiguredProxy) {
  MockS3 proxy;
  proxy.Then({204});
  environment_["http_proxy"] = proxy.server().Url();
  Open()->Delete("a").value();
  EXPECT_EQ(proxy.TakeRequests().at(0).target, options_.endpoint + "/bucket/p/a");
  environment_["NO_PROXY"] = "127.0.0.1";
  Open()->Delete("a").value();
  EXPECT_EQ(bucket_.TakeRequests().size(), 1);
}

TEST_F(Bucket, LeavesItsConnectionsToTheParentOfAFork) {
  auto store = Open();
  PutBytes(*store, "a", "bytes").value();
  const pid_t child = ::fork();
  if (child == 0) {
    const bool is_closed = FailureOf(GetAll(*store, "a")) == kClosed;
    store.reset();
    ::_exit(is_closed ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(GetAll(*store, "a").value(), "bytes");
  EXPECT_EQ(bucket_.server().connections(), 1);
}

class MultipartUpload : public BucketTest {
 protected:
  Result<void> Put() {
    options_.part_bytes = kPartBytesMin;
    return PutBytes(*Open(), "a", bytes_, kIfAbsent);
  }

  const std::string bytes_ = RandomContent(1, kPartBytesMin + 1);
};

TEST_F(MultipartUpload, RepeatsOnlyTheRequestThatFailed) {
  bucket_.ThenServe(2);
  bucket_.Then(S3Error(500, "InternalError"));
  bucket_.ThenServe(1);
  bucket_.Then({200, "  \n" + S3Error(200, "InternalError").body});
  bucket_.Then({200, "  \n"});
  Put().value();
  EXPECT_EQ(bucket_.TakeRequests().size(), 7);
  EXPECT_TRUE(bucket_.objects().at("p/a") == bytes_);
}

TEST_F(MultipartUpload, DeletesItsPartsAfterAFailure) {
  bucket_.ThenServe(2);
  bucket_.Then(S3Error(403, "AccessDenied"));
  EXPECT_EQ(FailureOf(Put()), kInvalidArgument);
  bucket_.ThenServe(3);
  bucket_.Then(S3Error(409, "ConditionalRequestConflict"));
  EXPECT_EQ(FailureOf(Put()), kIo);
  bucket_.SetObject("p/a", "first");
  EXPECT_EQ(FailureOf(Put()), kAlreadyExists);
  EXPECT_EQ(bucket_.open_uploads(), 0);
  EXPECT_EQ(bucket_.objects(), (Objects{{"p/a", "first"}}));
}

TEST_F(MultipartUpload, IsTransientIfItsLastAnswerIsLost) {
  environment_["AWS_REQUEST_CHECKSUM_CALCULATION"] = "WHEN_REQUIRED";
  bucket_.ThenServe(3);
  bucket_.ThenApplyAnd(kLost);
  EXPECT_TRUE(FailsWith(Put(), kIo, "NoSuchUpload"));
  EXPECT_TRUE(bucket_.objects().at("p/a") == bytes_);
  EXPECT_EQ(bucket_.TakeRequests().at(1).Header("x-amz-checksum-crc32c"), "");
}

TEST_F(MultipartUpload, KeepsTheLimitsOfS3) {
  EXPECT_EQ(PartBytesFor(kPartsMax * kPartBytesMin, kPartBytesMin), kPartBytesMin);
  EXPECT_EQ(PartBytesFor(kPartsMax * kPartBytesMin + 1, kPartBytesMin), kPartBytesMin + 1);
  EXPECT_TRUE(FailsWith(Open()->Put("a", {kPartsMax * kPartBytesMax + 1}, kIfAbsent),
                        kInvalidArgument, "10,000 parts of 5 GiB"));
  options_.part_bytes = kPartBytesMin - 1;
  EXPECT_TRUE(FailsWith(TryOpen(), kInvalidArgument, "between 5 MiB and 5 GiB"));
  EXPECT_TRUE(bucket_.TakeRequests().empty());
}

}  // namespace firn::s3::bucket_store_test
