// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/upload.h"

#include <algorithm>
#include <utility>

#include "archive/s3/xml.h"
#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/text/base64.h"

namespace firn::s3 {
namespace {

// Returns the CRC-32C as S3 expects it: big-endian, in Base64.
Result<std::string> ChecksumOf(const ObjectContent& content) {
  constexpr std::uint64_t kBufferBytes = 64 << 10;
  std::uint32_t crc = 0;
  std::string buffer;
  for (std::uint64_t offset = 0; offset < content.bytes; offset += buffer.size()) {
    buffer.resize(std::min(kBufferBytes, content.bytes - offset));
    FIRN_TRY(content.read(offset, buffer));
    crc = Crc32c(buffer, crc);
  }
  return text::Base64(std::string{static_cast<char>(crc >> 24), static_cast<char>(crc >> 16),
                                  static_cast<char>(crc >> 8), static_cast<char>(crc)});
}

// Sends the body of an object or a part. Returns the elements that list a part.
Result<std::string> SendContent(BucketClient& client, BucketRequest request) {
  std::string elements;
  if (client.settings().sends_checksums) {
    FIRN_TRY_ASSIGN(const std::string checksum, ChecksumOf(*request.body));
    request.headers["x-amz-checksum-crc32c"] = checksum;
    request.headers["x-amz-sdk-checksum-algorithm"] = "CRC32C";  // Object Lock requires it.
    elements = XmlLeaf("ChecksumCRC32C", checksum);
  }
  std::string tag;
  request.method = "PUT";
  request.accept = [&](HttpResponse& response) {  // Any web server may answer 200.
    tag = ValueOf(response.headers, "etag");
    return !tag.empty();
  };
  FIRN_TRY(client.Send(request));
  return elements + XmlLeaf("ETag", tag);
}

Result<std::string> StartMultipartUpload(BucketClient& client, const std::string& key) {
  const ObjectContent empty = ContentOf("");
  std::string id;
  BucketRequest request{.method = "POST", .key = key, .query = {{"uploads", ""}}, .body = &empty};
  request.headers = client.settings().sse_headers;
  if (client.settings().sends_checksums) {
    request.headers["x-amz-checksum-algorithm"] = "CRC32C";
  }
  request.accept = [&](HttpResponse& response) {
    id = ParseXml(response.body).value_or(XmlElement()).TextOf("UploadId");
    return !id.empty();
  };
  FIRN_TRY(client.Send(request));
  return id;
}

// `last` has the key, the upload's ID and the condition.
Result<void> SendPartsAndComplete(BucketClient& client, const ObjectContent& content,
                                  BucketRequest last) {
  const std::uint64_t part_bytes =
      PartBytesFor(content.bytes, client.settings().options.part_bytes);
  std::string list = R"(<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)";
  for (std::uint64_t start = 0; start < content.bytes; start += part_bytes) {
    const std::string number = std::to_string(start / part_bytes + 1);
    const ObjectContent part{std::min(part_bytes, content.bytes - start),
                             [&](std::uint64_t offset, std::span<char> out) {
                               return content.read(start + offset, out);
                             }};
    BucketRequest request{.key = last.key, .query = last.query, .body = &part};
    request.query["partNumber"] = number;
    FIRN_TRY_ASSIGN(const std::string elements, SendContent(client, std::move(request)));
    list.append("<Part>").append(elements).append(XmlLeaf("PartNumber", number)).append("</Part>");
  }
  list += "</CompleteMultipartUpload>";
  const ObjectContent body = ContentOf(list);
  last.method = "POST";
  last.headers["content-type"] = "application/xml";
  last.body = &body;
  last.accept = [](HttpResponse& response) {
    return ParseXml(response.body).value_or(XmlElement()).name == "CompleteMultipartUploadResult";
  };
  return client.Send(last);
}

}  // namespace

std::uint64_t PartBytesFor(std::uint64_t object_bytes, std::uint64_t wanted) {
  return std::max(wanted, (object_bytes + kPartsMax - 1) / kPartsMax);
}

Result<void> Upload(BucketClient& client, const std::string& key, const ObjectContent& content,
                    ObjectStore::Overwrite overwrite) {
  if (content.bytes > kPartsMax * kPartBytesMax) {
    return Error{ErrorCode::kInvalidArgument, "S3 limits an object to 10,000 parts of 5 GiB"};
  }
  BucketRequest request{.key = key};
  if (overwrite == ObjectStore::Overwrite::kNo) {
    request.headers["if-none-match"] = "*";
  }
  if (content.bytes <= client.settings().options.part_bytes) {
    request.body = &content;
    request.headers.merge(StringMap(client.settings().sse_headers));
    FIRN_TRY(SendContent(client, std::move(request)));
    return {};
  }
  FIRN_TRY_ASSIGN(request.query["uploadId"], StartMultipartUpload(client, key));
  Result<void> uploaded = SendPartsAndComplete(client, content, request);
  if (!uploaded) {  // If this fails too, the parts stay until a lifecycle rule deletes them.
    static_cast<void>(
        client.Send({.method = "DELETE", .key = key, .query = request.query, .is_retried = false}));
  }
  return uploaded;
}

}  // namespace firn::s3
