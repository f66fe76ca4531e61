package login

const LoginLimit = loginLimit

var IsFile = isFile
