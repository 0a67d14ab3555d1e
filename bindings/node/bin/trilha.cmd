@node "%~dp0trilha" %*
