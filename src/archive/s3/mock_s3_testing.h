// SPDX-License-Identifier: Apache-2.0
//
// One bucket, named "bucket", as S3's API reference describes it. It checks signatures with code of
// its own, checksums and the limits of uploads. A script replaces single answers. Thread-safe.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "archive/s3/http_server_testing.h"
#include "base/mutex.h"
#include "firn/s3.h"

namespace firn::s3 {

MockReply S3Error(int status, const std::string& code, const std::string& message = "scripted");

// The signature of a request by the rules of Signature Version 4, for the scope and the headers
// that its Authorization names.
std::string ExpectedSignature(const MockRequest& request, const std::string& secret);

class MockS3 {
 public:
  // Answers one request. `serve` applies it and returns the regular answer.
  using Step = std::function<MockReply(const std::function<MockReply()>& serve)>;

  explicit MockS3(const std::string& certificate_path = {});

  S3Options Options() const;  // With the endpoint and a valid key.
  const MockHttpServer& server() const { return server_; }

  void Then(Step step);
  void Then(const MockReply& reply, int times = 1);
  void ThenServe(int times);
  void ThenApplyAnd(MockReply::Delivery delivery);
  // Accepts only this key, whose secret is "secret-" and the key. By default that is "KEY".
  void SetKey(const std::string& key, const std::string& token = {});
  void SetRegion(const std::string& region);
  void SetPageSize(std::size_t keys);
  void SetObject(const std::string& key, const std::string& bytes);

  std::map<std::string, std::string> objects() const;
  std::size_t open_uploads() const;
  std::vector<MockRequest> TakeRequests();  // Without their bodies.

 private:
  using Query = std::map<std::string, std::string>;

  MockReply Handle(const MockRequest& request);
  MockReply Serve(const MockRequest& request);
  std::optional<MockReply> Authenticate(const MockRequest& request) const FIRN_REQUIRES(mutex_);
  MockReply Store(const MockRequest& request, const std::string& key, std::string bytes)
      FIRN_REQUIRES(mutex_);
  MockReply Read(const MockRequest& request, const std::string& key) const FIRN_REQUIRES(mutex_);
  MockReply List(Query query) const FIRN_REQUIRES(mutex_);
  MockReply ServeUpload(const MockRequest& request, const std::string& key, Query query)
      FIRN_REQUIRES(mutex_);

  struct Upload {
    bool has_checksums = false;
    std::map<int, std::string> parts{};
  };

  mutable Mutex mutex_;
  std::deque<Step> script_ FIRN_GUARDED_BY(mutex_);
  std::string key_ FIRN_GUARDED_BY(mutex_) = "KEY";
  std::string token_ FIRN_GUARDED_BY(mutex_);
  std::string region_ FIRN_GUARDED_BY(mutex_) = "us-east-1";
  std::size_t page_size_ FIRN_GUARDED_BY(mutex_) = 1000;
  std::map<std::string, std::string> objects_ FIRN_GUARDED_BY(mutex_);
  std::map<std::string, Upload> uploads_ FIRN_GUARDED_BY(mutex_);
  int last_upload_ FIRN_GUARDED_BY(mutex_) = 0;
  std::vector<MockRequest> requests_ FIRN_GUARDED_BY(mutex_);
  MockHttpServer server_;
};

}  // namespace firn::s3
