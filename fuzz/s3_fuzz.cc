// SPDX-License-Identifier: Apache-2.0
//
// All that libfirn_s3 parses: URLs, settings files, credentials and the answers of a server. Each
// input is tried as each of them.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "archive/s3/answers.h"
#include "archive/s3/credential_source.h"
#include "archive/s3/profile.h"
#include "archive/s3/store_url.h"
#include "archive/s3/text.h"
#include "base/check.h"
#include "base/text/percent.h"
#include "base/text/timestamp.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace s3 = firn::s3;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto url = s3::ParseStoreUrl(input); url && url->index() == 0) {
    const auto& bucket = std::get<s3::BucketUrl>(*url);
    FIRN_CHECK(s3::IsWord(bucket.bucket, "-_.") && !bucket.Describe().ends_with('/'));
  }
  for (const auto& credentials :
       {s3::ParseProcessCredentials(input), s3::ParseStsCredentials(input),
        s3::ParseContainerCredentials(input)}) {
    FIRN_CHECK(!credentials ||
               (credentials->access_key_id + credentials->session_token).find_first_of("\r\n") ==
                   std::string::npos);
  }
  FIRN_CHECK(s3::HostOf(input).find_first_of("@/") == std::string::npos);
  static_cast<void>(s3::ParseIni(input));
  static_cast<void>(s3::ParseListPage(input));
  static_cast<void>(firn::text::ParseTimestamp(input));
  FIRN_CHECK(firn::text::PercentDecode(firn::text::PercentEncodeUrl(input)) == input);
  FIRN_CHECK(s3::Redacted(std::string(input), {"KEY"}).find("KEY") == std::string::npos);

  s3::HttpResponse response{
      .status = 206, .headers = {{"content-range", std::string(input)}}, .body = "234"};
  FIRN_CHECK(!s3::TakeRange(response, 2, 3) || input.starts_with("bytes 2-"));
  return 0;
}
