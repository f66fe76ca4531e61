package image

const MaxCode = maxCode
