// Package textfile reads text files as people, editors and Windows save them. Each kind of file has a size limit, and
// no pipe or device makes a read wait for ever. Files with secrets it reads only if nobody else can read or change them, and
// no error contains anything of them.
package textfile
