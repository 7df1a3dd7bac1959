// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/mock_s3_testing.h"

#include <netinet/in.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdio>
#include <utility>

#include "archive/s3/xml.h"
#include "base/crc.h"
#include "base/list_items.h"
#include "base/text/percent.h"

namespace firn::s3 {
namespace {

const unsigned char* Unsigned(const std::string& bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

std::string Hex(const std::string& bytes, const char* digits = "0123456789abcdef") {
  std::string text;
  for (const char c : bytes) {
    text += {digits[(c >> 4) & 15], digits[c & 15]};
  }
  return text;
}

std::string Sha256(const std::string& bytes) {
  std::array<unsigned char, 32> digest{};
  SHA256(Unsigned(bytes), bytes.size(), digest.data());
  return {digest.begin(), digest.end()};
}

std::string Hmac(const std::string& key, const std::string& bytes) {
  std::array<unsigned char, 32> digest{};
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), Unsigned(bytes), bytes.size(),
       digest.data(), nullptr);
  return {digest.begin(), digest.end()};
}

std::string Base64Crc(const std::string& bytes) {
  const std::uint32_t crc = htonl(Crc32cPortable(bytes));
  std::array<unsigned char, 9> text{};
  EVP_EncodeBlock(text.data(), reinterpret_cast<const unsigned char*>(&crc), sizeof crc);
  return {text.begin(), text.end() - 1};
}

std::string UriDecode(const std::string& text) {
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); at += text[at] == '%' ? 3U : 1U) {
    const char plain = text[at] == '+' ? ' ' : text[at];
    bytes +=
        text[at] == '%' ? static_cast<char>(std::stoi(text.substr(at + 1, 2), nullptr, 16)) : plain;
  }
  return bytes;
}

std::string UriEncode(const std::string& bytes, bool keeps_slashes) {
  std::string text;
  for (const char c : bytes) {
    const bool is_kept = std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '.' ||
                         c == '_' || c == '~' || (c == '/' && keeps_slashes);
    text += is_kept ? std::string{c} : "%" + Hex({c}, "0123456789ABCDEF");
  }
  return text;
}

std::string PathOf(const MockRequest& request) {
  return UriDecode(request.target.substr(0, request.target.find('?')));
}

std::map<std::string, std::string> QueryOf(const MockRequest& request) {
  std::map<std::string, std::string> query;
  const std::size_t mark = request.target.find('?');
  for (const std::string& item :
       ListItems(mark == std::string::npos ? "" : request.target.substr(mark + 1), '&')) {
    const std::string name = item.substr(0, item.find('='));
    query[UriDecode(name)] = UriDecode(item.substr(std::min(item.size(), name.size() + 1)));
  }
  return query;
}

// The items of one field of the Authorization header.
std::vector<std::string> AuthorizationField(const MockRequest& request, const std::string& name,
                                            char separator) {
  const std::string header = request.Header("authorization");
  const std::size_t start = header.find(name + "=") + name.size() + 1;
  return ListItems(header.substr(start, header.find(',', start) - start), separator);
}

std::string ETagOf(const std::string& bytes) {
  return "\"<" + std::to_string(bytes.size()) + ">\"";
}

}  // namespace

MockReply S3Error(int status, const std::string& code, const std::string& message) {
  return {status, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error>" + XmlLeaf("Code", code) +
                      XmlLeaf("Message", message) + "</Error>"};
}

std::string ExpectedSignature(const MockRequest& request, const std::string& secret) {
  std::string query;
  for (const auto& [name, value] : QueryOf(request)) {
    query += (query.empty() ? "" : "&") + UriEncode(name, false) + "=" + UriEncode(value, false);
  }
  std::vector<std::string> signed_names = AuthorizationField(request, "SignedHeaders", ';');
  std::ranges::sort(signed_names);
  std::string headers;
  std::string names;
  for (const std::string& name : signed_names) {
    headers += name + ":" + request.Header(name) + "\n";
    names += (names.empty() ? "" : ";") + name;
  }
  const std::string canonical = request.method + "\n" + UriEncode(PathOf(request), true) + "\n" +
                                query + "\n" + headers + "\n" + names + "\n" +
                                request.Header("x-amz-content-sha256");
  const std::string date = request.Header("x-amz-date");
  const std::string region = AuthorizationField(request, "Credential", '/').at(2);
  const std::string key =
      Hmac(Hmac(Hmac(Hmac("AWS4" + secret, date.substr(0, 8)), region), "s3"), "aws4_request");
  return Hex(Hmac(key, "AWS4-HMAC-SHA256\n" + date + "\n" + date.substr(0, 8) + "/" + region +
                           "/s3/aws4_request\n" + Hex(Sha256(canonical))));
}

MockS3::MockS3(const std::string& certificate_path)
    : server_([this](const MockRequest& request) { return Handle(request); }, certificate_path) {}

S3Options MockS3::Options() const {
  return {.endpoint = server_.Url(), .access_key_id = "KEY", .secret_access_key = "secret-KEY"};
}

void MockS3::Then(Step step) {
  MutexLock lock(mutex_);
  script_.push_back(std::move(step));
}

void MockS3::Then(const MockReply& reply, int times) {
  while (times-- > 0) {
    Then([reply](const std::function<MockReply()>&) { return reply; });
  }
}

void MockS3::ThenServe(int times) {
  while (times-- > 0) {
    ThenApplyAnd(MockReply::Delivery::kWhole);
  }
}

void MockS3::ThenApplyAnd(MockReply::Delivery delivery) {
  Then([delivery](const std::function<MockReply()>& serve) {
    MockReply reply = serve();
    reply.delivery = delivery;
    return reply;
  });
}

void MockS3::SetKey(const std::string& key, const std::string& token) {
  MutexLock lock(mutex_);
  key_ = key;
  token_ = token;
}

void MockS3::SetRegion(const std::string& region) {
  MutexLock lock(mutex_);
  region_ = region;
}

void MockS3::SetPageSize(std::size_t keys) {
  MutexLock lock(mutex_);
  page_size_ = keys;
}

void MockS3::SetObject(const std::string& key, const std::string& bytes) {
  MutexLock lock(mutex_);
  objects_[key] = bytes;
}

std::map<std::string, std::string> MockS3::objects() const {
  MutexLock lock(mutex_);
  return objects_;
}

std::size_t MockS3::open_uploads() const {
  MutexLock lock(mutex_);
  return uploads_.size();
}

std::vector<MockRequest> MockS3::TakeRequests() {
  MutexLock lock(mutex_);
  return std::exchange(requests_, {});
}

MockReply MockS3::Handle(const MockRequest& request) {
  Step step;
  {
    MutexLock lock(mutex_);
    requests_.push_back({request.method, request.target, request.headers});
    if (!script_.empty()) {
      step = std::move(script_.front());
      script_.pop_front();
    }
  }
  return step ? step([&] { return Serve(request); }) : Serve(request);
}

std::optional<MockReply> MockS3::Authenticate(const MockRequest& request) const {
  if (!request.Header("authorization").starts_with("AWS4-HMAC-SHA256 ")) {
    return S3Error(403, "AccessDenied", "Access Denied");
  }
  const std::vector<std::string> names = AuthorizationField(request, "SignedHeaders", ';');
  for (const auto& [name, value] : request.headers) {
    if ((name == "host" || name.starts_with("x-amz-")) && std::ranges::count(names, name) != 1) {
      return S3Error(403, "AccessDenied", "unsigned header " + name);
    }
  }
  const std::string payload = request.Header("x-amz-content-sha256");
  if (payload != "UNSIGNED-PAYLOAD" && payload != Hex(Sha256(request.body))) {
    return S3Error(400, "XAmzContentSHA256Mismatch");
  }
  const std::vector<std::string> scope = AuthorizationField(request, "Credential", '/');
  if (scope.at(2) != region_) {
    return MockReply{400, "<Error><Code>AuthorizationHeaderMalformed</Code>" +
                              XmlLeaf("Region", region_) + "</Error>"};
  }
  const std::string token = request.Header("x-amz-security-token");
  if (scope.at(0) != key_ || token != token_) {
    return S3Error(token.empty() ? 403 : 400, token.empty() ? "InvalidAccessKeyId" : "ExpiredToken",
                   "refused " + scope.at(0) + " with " + token);
  }
  if (AuthorizationField(request, "Signature", ' ').at(0) !=
      ExpectedSignature(request, "secret-" + key_)) {
    return S3Error(403, "SignatureDoesNotMatch");
  }
  return std::nullopt;
}

MockReply MockS3::Serve(const MockRequest& request) {
  MutexLock lock(mutex_);
  if (const std::optional<MockReply> refusal = Authenticate(request)) {
    return *refusal;
  }
  const std::string path =
      (request.Header("host").starts_with("bucket.") ? "/bucket" : "") + PathOf(request);
  if (!path.starts_with("/bucket/")) {
    return S3Error(404, "NoSuchBucket", "The specified bucket does not exist");
  }
  const std::string key = path.substr(8);
  const Query query = QueryOf(request);
  const std::string checksum = request.Header("x-amz-checksum-crc32c");
  if (!checksum.empty() && checksum != Base64Crc(request.body)) {
    return S3Error(400, "BadDigest");
  }
  if (request.method == "PUT" && !request.headers.contains("content-length")) {
    return S3Error(411, "MissingContentLength");
  }
  if (query.contains("uploads") || query.contains("uploadId")) {
    return ServeUpload(request, key, query);
  }
  if (request.method == "GET") {
    return key.empty() ? List(query) : Read(request, key);
  }
  if (request.method == "DELETE") {
    objects_.erase(key);
    return {204};
  }
  return Store(request, key, request.body);
}

MockReply MockS3::Store(const MockRequest& request, const std::string& key, std::string bytes) {
  if (request.Header("if-none-match") == "*" && objects_.contains(key)) {
    return S3Error(412, "PreconditionFailed");
  }
  objects_[key] = std::move(bytes);
  return {200,
          request.method == "POST" ? " \n<CompleteMultipartUploadResult/>" : "",
          {{"ETag", ETagOf(objects_[key])}}};
}

MockReply MockS3::Read(const MockRequest& request, const std::string& key) const {
  if (!objects_.contains(key)) {
    return S3Error(404, "NoSuchKey", "The specified key does not exist.");
  }
  const std::string& bytes = objects_.at(key);
  std::size_t first = 0;
  std::size_t last = SIZE_MAX;
  if (std::sscanf(request.Header("range").c_str(), "bytes=%zu-%zu", &first, &last) < 1) {
    return {200, bytes};
  }
  if (first >= bytes.size()) {
    return S3Error(416, "InvalidRange");
  }
  last = std::min(last, bytes.size() - 1);
  return {206,
          bytes.substr(first, last - first + 1),
          {{"Content-Range", "bytes " + std::to_string(first) + "-" + std::to_string(last) + "/" +
                                 std::to_string(bytes.size())}}};
}

MockReply MockS3::List(Query query) const {
  const std::string token_start = "a+b/c= &";  // Tokens are opaque, and need encoding.
  if (query["list-type"] != "2") {
    return S3Error(501, "NotImplemented");
  }
  const std::string after = query.contains("continuation-token")
                                ? query["continuation-token"].substr(token_start.size())
                                : query["start-after"];
  std::size_t room = std::min<std::size_t>(page_size_, std::stoul(query["max-keys"]));
  const bool encodes = query["encoding-type"] == "url";
  std::string contents = encodes ? XmlLeaf("EncodingType", "url") : "";
  std::string last;
  std::string ending = XmlLeaf("IsTruncated", "false");
  for (const auto& [key, bytes] : objects_) {
    if (key <= after || !key.starts_with(query["prefix"])) {
      continue;
    }
    if (room-- == 0) {
      ending =
          XmlLeaf("IsTruncated", "true") + XmlLeaf("NextContinuationToken", token_start + last);
      break;
    }
    last = key;
    std::string encoded = text::PercentEncodeUrl(key, "/ ");
    std::ranges::replace(encoded, ' ', '+');
    contents += "<Contents>" + XmlLeaf("Key", encodes ? encoded : key) +
                XmlLeaf("Size", std::to_string(bytes.size())) + "</Contents>";
  }
  return {200, R"(<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)" + contents +
                   ending + "</ListBucketResult>"};
}

MockReply MockS3::ServeUpload(const MockRequest& request, const std::string& key, Query query) {
  if (query.contains("uploads")) {
    const std::string id = "id+/=" + std::to_string(++last_upload_);
    uploads_[id] = {request.Header("x-amz-checksum-algorithm") == "CRC32C"};
    return {200, "<InitiateMultipartUploadResult>" + XmlLeaf("UploadId", id) +
                     "</InitiateMultipartUploadResult>"};
  }
  const auto found = uploads_.find(query["uploadId"]);
  if (found == uploads_.end()) {
    return S3Error(404, "NoSuchUpload");
  }
  Upload& upload = found->second;
  if (request.method == "DELETE") {
    uploads_.erase(found);
    return {204};
  }
  if (request.method == "PUT") {
    const int number = std::stoi(query["partNumber"]);
    if (number < 1 || number > 10'000 || request.headers.contains("if-none-match") ||
        upload.has_checksums != request.headers.contains("x-amz-checksum-crc32c")) {
      return S3Error(400, "InvalidRequest");
    }
    upload.parts[number] = request.body;
    return {200, "", {{"ETag", ETagOf(request.body)}}};
  }
  std::string bytes;
  std::size_t previous_size = SIZE_MAX;
  const XmlElement list = ParseXml(request.body).value();
  for (const XmlElement& listed : list.children) {
    const std::string& part = upload.parts[std::stoi(listed.TextOf("PartNumber"))];
    if (listed.TextOf("ETag") != ETagOf(part) ||
        listed.TextOf("ChecksumCRC32C") != (upload.has_checksums ? Base64Crc(part) : "")) {
      return S3Error(400, "InvalidPart");
    }
    if (std::exchange(previous_size, part.size()) < (5 << 20)) {
      return S3Error(400, "EntityTooSmall");
    }
    bytes += part;
  }
  const MockReply reply = Store(request, key, std::move(bytes));
  if (reply.status == 200) {
    uploads_.erase(found);
  }
  return reply;
}

}  // namespace firn::s3
