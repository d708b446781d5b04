# The resources and data sources of the AWS provider that are about buckets, for TestClientTerraform.

variable "endpoint" { type = string }
variable "second" { type = bool } # the second apply changes tags, and imports a bucket

provider "aws" {
  region            = "us-east-1"
  s3_use_path_style = true
  http_proxy        = var.endpoint
  https_proxy       = var.endpoint
  default_tags {
    tags = { stage = var.second ? "second" : "first" }
  }
}

resource "aws_s3_bucket" "main" {
  bucket        = "main"
  force_destroy = true
  # The keys that go have another order when they are escaped.
  tags = var.second ? { team = "blue", empty = "" } : { team = "red", "a:b" = "1", "a-b" = "2", "größe x" = "3" }
}

resource "aws_s3_bucket" "site" {
  bucket_prefix = "site-"
  force_destroy = true
}

resource "aws_s3_bucket" "vault" {
  bucket              = "vault"
  object_lock_enabled = true
  force_destroy       = true
}

# Older modules have the settings inside the bucket.
resource "aws_s3_bucket" "inline" {
  bucket = "inline"
  acl    = "private"
  versioning { enabled = true }
  website { redirect_all_requests_to = "https://example.com" }
  lifecycle_rule {
    id      = "old"
    enabled = true
    prefix  = "old/"
    tags    = { a = "b" }
    expiration { days = 30 }
  }
}

import {
  for_each = toset(var.second ? ["older"] : [])
  to       = aws_s3_bucket.older[0]
  id       = each.key
}

resource "aws_s3_bucket" "older" {
  count         = var.second ? 1 : 0
  bucket        = "older"
  force_destroy = true
}

resource "aws_s3_bucket_abac" "main" {
  bucket = aws_s3_bucket.main.id
  abac_status { status = "Enabled" }
}

resource "aws_s3_bucket_accelerate_configuration" "main" {
  bucket = aws_s3_bucket.main.id
  status = "Enabled"
}

resource "aws_s3_bucket_ownership_controls" "site" {
  bucket = aws_s3_bucket.site.id
  rule { object_ownership = "BucketOwnerPreferred" }
}

resource "aws_s3_bucket_acl" "site" {
  bucket = aws_s3_bucket_ownership_controls.site.bucket
  acl    = "public-read"
}

resource "aws_s3_bucket_acl" "vault" {
  bucket = aws_s3_bucket.vault.id
  access_control_policy {
    owner { id = data.aws_canonical_user_id.me.id }
    grant {
      permission = "FULL_CONTROL"
      grantee {
        type = "CanonicalUser"
        id   = data.aws_canonical_user_id.me.id
      }
    }
    grant {
      permission = "READ_ACP"
      grantee {
        type = "Group"
        uri  = "http://acs.amazonaws.com/groups/s3/LogDelivery"
      }
    }
  }
}

resource "aws_s3_bucket_analytics_configuration" "main" {
  bucket = aws_s3_bucket.main.id
  name   = "documents"
  filter {
    prefix = "documents/"
    tags   = { a = "b" }
  }
}

resource "aws_s3_bucket_cors_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  cors_rule {
    allowed_headers = ["*"]
    allowed_methods = ["PUT", "POST"]
    allowed_origins = ["https://app.example"]
    expose_headers  = ["ETag"]
    max_age_seconds = 3000
  }
  cors_rule {
    allowed_methods = ["GET"]
    allowed_origins = ["*"]
  }
}

resource "aws_s3_bucket_intelligent_tiering_configuration" "main" {
  bucket = aws_s3_bucket.main.id
  name   = "all"
  tiering {
    access_tier = "ARCHIVE_ACCESS"
    days        = 125
  }
}

resource "aws_s3_bucket_inventory" "main" {
  bucket                   = aws_s3_bucket.main.id
  name                     = "weekly"
  included_object_versions = "All"
  optional_fields          = ["Size", "ETag"]
  schedule { frequency = "Weekly" }
  filter { prefix = "documents/" }
  destination {
    bucket {
      format     = "CSV"
      bucket_arn = aws_s3_bucket.site.arn
      prefix     = "inventory"
    }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "main" {
  bucket = aws_s3_bucket_versioning.main.bucket
  rule {
    id     = "all"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload { days_after_initiation = 7 }
    expiration { expired_object_delete_marker = true }
    noncurrent_version_expiration {
      noncurrent_days           = 30
      newer_noncurrent_versions = 2
    }
  }
  rule {
    id     = "prefix"
    status = "Disabled"
    filter { prefix = "logs/" }
    expiration { date = "2099-01-13T00:00:00Z" }
  }
  rule {
    id     = "and"
    status = "Enabled"
    filter {
      and {
        prefix                   = "tmp/"
        tags                     = { a = "b", c = "d" }
        object_size_greater_than = 500
      }
    }
    expiration { days = 90 }
  }
  rule {
    id     = "only-tags"
    status = "Enabled"
    filter {
      and { tags = { a = "b", c = "d" } }
    }
    expiration { days = 90 }
  }
  rule {
    id     = "size"
    status = "Enabled"
    filter { object_size_less_than = 10 }
    expiration { days = 90 }
  }
  rule {
    id     = "no-filter"
    status = "Enabled"
    expiration { days = 900 }
  }
}

resource "aws_s3_bucket_logging" "main" {
  bucket        = aws_s3_bucket.main.id
  target_bucket = aws_s3_bucket_policy.site.bucket
  target_prefix = "log/"
  target_object_key_format {
    partitioned_prefix { partition_date_source = "EventTime" }
  }
}

resource "aws_s3_bucket_metric" "main" {
  bucket = aws_s3_bucket.main.id
  name   = "documents"
  filter { prefix = "documents/" }
}

resource "aws_s3_bucket_notification" "main" {
  bucket = aws_s3_bucket.main.id
  topic {
    topic_arn     = "arn:aws:sns:::hooks"
    events        = ["s3:ObjectCreated:*"]
    filter_prefix = "in/"
    filter_suffix = ".log"
  }
}

resource "aws_s3_bucket_object_lock_configuration" "vault" {
  bucket = aws_s3_bucket.vault.id
  rule {
    default_retention {
      mode = "GOVERNANCE"
      days = 1
    }
  }
}

data "aws_iam_policy_document" "site" {
  statement {
    actions   = ["s3:GetObject"]
    resources = ["${aws_s3_bucket.site.arn}/*"]
    principals {
      type        = "AWS"
      identifiers = [data.aws_caller_identity.me.arn]
    }
  }
  statement {
    actions   = ["s3:PutObject"]
    resources = ["${aws_s3_bucket.site.arn}/log/*"]
    principals {
      type        = "Service"
      identifiers = ["logging.s3.amazonaws.com"]
    }
    condition {
      test     = "StringEquals"
      variable = "aws:SourceAccount"
      values   = [data.aws_caller_identity.me.account_id]
    }
  }
}

resource "aws_s3_bucket_policy" "site" {
  bucket = aws_s3_bucket.site.id
  policy = data.aws_iam_policy_document.site.json
}

resource "aws_s3_bucket_public_access_block" "main" {
  bucket              = aws_s3_bucket.main.id
  block_public_acls   = true
  block_public_policy = true
}

resource "aws_s3_bucket_replication_configuration" "main" {
  bucket = aws_s3_bucket_versioning.main.bucket
  role   = "arn:aws:iam:::role/any"
  rule {
    id     = "copies"
    status = "Enabled"
    filter { prefix = "copied/" }
    delete_marker_replication { status = "Enabled" }
    destination {
      bucket        = aws_s3_bucket.vault.arn
      storage_class = "STANDARD"
    }
  }
}

resource "aws_s3_bucket_request_payment_configuration" "main" {
  bucket = aws_s3_bucket.main.id
  payer  = "Requester"
}

resource "aws_s3_bucket_server_side_encryption_configuration" "main" {
  bucket = aws_s3_bucket.main.id
  rule {
    bucket_key_enabled = true
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
  }
}

resource "aws_s3_bucket_versioning" "main" {
  bucket = aws_s3_bucket.main.id
  versioning_configuration { status = "Enabled" }
}

resource "aws_s3_bucket_website_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  index_document { suffix = "index.html" }
  error_document { key = "error.html" }
  routing_rule {
    condition { key_prefix_equals = "docs/" }
    redirect { replace_key_prefix_with = "documents/" }
  }
}

resource "aws_s3_object" "page" {
  bucket             = aws_s3_bucket_server_side_encryption_configuration.main.bucket
  key                = "documents/a page+ü.html"
  content            = var.second ? "<p>second" : "<p>first"
  content_type       = "text/html"
  cache_control      = "max-age=60"
  checksum_algorithm = "SHA256"
  website_redirect   = "/other.html"
  metadata           = { author = "me" }
  tags               = var.second ? {} : { "a b" = "c+d" }
  depends_on         = [aws_s3_bucket_versioning.main]
}

resource "aws_s3_object" "folder" {
  bucket = aws_s3_bucket.site.id
  key    = "folder/"
  acl    = "public-read"
}

resource "aws_s3_object" "parts" {
  bucket             = aws_s3_bucket.site.id
  key                = "parts"
  source             = "parts.bin"
  checksum_algorithm = "CRC32"
}

resource "aws_s3_object" "locked" {
  bucket                        = aws_s3_bucket_object_lock_configuration.vault.bucket
  key                           = "locked"
  content                       = "x"
  force_destroy                 = true
  object_lock_legal_hold_status = "ON"
  object_lock_mode              = "GOVERNANCE"
  object_lock_retain_until_date = var.second ? "2099-01-02T00:00:00Z" : "2099-01-01T00:00:00Z"
}

resource "aws_s3_object_copy" "page" {
  bucket = aws_s3_bucket.site.id
  key    = "copy.html"
  source = "${aws_s3_object.page.bucket}/${aws_s3_object.page.key}"

  tagging_directive = "REPLACE"
}

data "aws_caller_identity" "me" {}
data "aws_canonical_user_id" "me" {}
data "aws_s3_bucket" "site" { bucket = aws_s3_bucket_website_configuration.site.bucket }
data "aws_s3_bucket_policy" "site" { bucket = aws_s3_bucket_policy.site.bucket }

data "aws_s3_bucket_object_lock_configuration" "vault" {
  bucket = aws_s3_bucket_object_lock_configuration.vault.id
}

data "aws_s3_bucket_replication_configuration" "main" {
  bucket = aws_s3_bucket_replication_configuration.main.id
}

data "aws_s3_object" "page" {
  bucket     = aws_s3_bucket.main.id
  key        = aws_s3_object.page.key
  depends_on = [aws_s3_object.page]
}

data "aws_s3_objects" "main" {
  bucket      = aws_s3_bucket.main.id
  fetch_owner = true
  depends_on  = [aws_s3_object.page]
}

output "read" {
  value = join(", ", concat([data.aws_s3_object.page.body], data.aws_s3_objects.main.keys))
}
