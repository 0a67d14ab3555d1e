# What the program writes to be installed beside it: its manual pages and the shells' completion.
foreach word : ['', 'archive', 'audit', 'backup', 'completion', 'config', 'console', 'consume', 'consumers', 'demo', 'dlq', 'doctor', 'errors',
                'events', 'grant', 'guarantees', 'help', 'inbox', 'init', 'kafka', 'keyring', 'log', 'outbox', 'publish', 'purge', 'registry',
                'restore', 'retry', 'revoke', 'schema', 'serve', 'service', 'source', 'status', 'subject', 'token', 'version', 'worker']
  page = word == '' ? 'trilha.1' : 'trilha-' + word + '.1'
  custom_target(page, output : page, command : [exe_trilha, 'help', '--man'] + (word == '' ? [] : [word]), capture : true,
    install : true, install_dir : get_option('mandir') / 'man1', build_by_default : true)
endforeach
foreach shell, place : {'bash' : ['trilha', 'bash-completion/completions'], 'zsh' : ['_trilha', 'zsh/site-functions'],
                        'fish' : ['trilha.fish', 'fish/vendor_completions.d']}
  custom_target('completion_' + shell, output : place[0], command : [exe_trilha, 'completion', shell], capture : true,
    env : {'LC_ALL' : 'C'}, install : true, install_dir : get_option('datadir') / place[1], build_by_default : true)
endforeach
