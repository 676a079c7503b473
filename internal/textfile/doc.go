// Package textfile reads text files as people, editors and Windows save them. Each kind of file has a size limit, and no
// pipe or device makes a read wait for ever. A file with secrets is read only if nobody else can read or change it, and
// errors never quote its content.
package textfile
